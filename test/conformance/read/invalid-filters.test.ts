/** Invalid filters are rejected with their field path, and nothing is read. */
import { describe, expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import { told } from '../../support/publish/publish-steps.ts';
import { createFiltered, readByBody } from '../../support/read/filter-steps.ts';
import { read } from '../../support/read/read-steps.ts';

describe('an invalid filter is 400 with its field path:', () => {
  test.for([
    ['foo,', 'filter'],
    [',foo', 'filter'],
    ['foo,,bar', 'filter'],
    ['foo, ,bar', 'filter'],
    [',', 'filter'],
    ['', 'filter'],
    ['["foo",""]', 'filter[1]'],
    ['{"x-stream-filter":"foo,"}', 'filter.x-stream-filter'],
    ['{"x-stream-filter": 5}', 'filter.x-stream-filter'],
    ['{"x-stream-filter": ["a"]}', 'filter.x-stream-filter'],
    ['{"geo-bbox": "40,41"}', 'filter.geo-bbox'],
    ['{"geo-polygon": []}', 'filter.geo-polygon'],
    [
      '[{"geo-within-radius":{"lat":1,"lon":2,"radius_km":0}}]',
      'filter[0].geo-within-radius.radius_km',
    ],
  ] as const)('F8: filter=%s', async ([filter, field], { api }) => {
    await createFiltered(api);
    const wrong = { status: 400, code: 'invalid_filter', field };

    for (const match of ['all', 'any']) {
      const response = await read(api, { filter, match });
      expect(told(response)).toMatchObject(wrong);
      expect(response.json()['detail']).toContain(field);
    }
    const written =
      filter.startsWith('{') || filter.startsWith('[') ? filter : JSON.stringify(filter);
    expect(told(await readByBody(api, {}, written))).toMatchObject(wrong);
    expect(told(await read(api, { filter, as: 'sse' }))).toMatchObject(wrong);
  });

  test.for(['5', 'true', '[5]'])('F1 F8: the filter %s in a body', async (filter, { api }) => {
    await createFiltered(api);

    expect(told(await readByBody(api, {}, filter))).toMatchObject({
      status: 400,
      code: 'invalid_filter',
    });
  });

  test.for([
    ['match', 'some'],
    ['match', '1'],
    ['match', ''],
    ['match_unfiltered', 'yes'],
    ['match_unfiltered', '1'],
  ])('F4 F5 F8: %s=%s', async ([field = '', value = ''], { api }) => {
    await createFiltered(api);
    const wrong = { status: 400, code: 'invalid_request', field };

    for (const filter of ['foo', undefined]) {
      expect(told(await read(api, { filter, [field]: value }))).toMatchObject(wrong);
    }
    const fields = { [field]: value === '1' ? 1 : value };
    expect(told(await readByBody(api, fields, '"foo"'))).toMatchObject(wrong);
  });

  test('F8: an empty one among repeated filter parameters', async ({ api }) => {
    await createFiltered(api);
    const response = await api.call('GET /v1/streams/s/messages?filter=a&filter=');

    expect(told(response)).toMatchObject({ status: 400, field: 'filter[1]' });
  });

  test('F8: malformed JSON', async ({ api }) => {
    await createFiltered(api);
    const response = await read(api, { filter: '{"a":' });

    expect(told(response)).toMatchObject({ status: 400, code: 'invalid_filter', field: 'filter' });
  });
});
