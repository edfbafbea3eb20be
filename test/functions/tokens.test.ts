/** The bundled API function with token settings. */
import { expect, test, vi } from 'vitest';
import { parseFunctionSettings } from '../../functions/settings.ts';
import { builtFunctions } from '../support/lambda/built-functions.ts';
import { bearer, TOKEN_SETTINGS } from '../support/tokens.ts';

const STAGE = {
  VARVE_BUCKET: 'b',
  VARVE_TABLE: 't',
  AWS_REGION: 'us-east-1',
  VARVE_JWT_REQUIRED: 'true',
};

test('A9: a JWT stage with blank settings does not start', () => {
  expect(() => parseFunctionSettings({ ...STAGE, VARVE_JWT_ISSUER: '' })).toThrow(
    'VARVE_JWT_ISSUER is required',
  );
});

test('A1 A6: the function needs a token even if the stage is insecure, except for a preflight', async () => {
  for (const entry of Object.entries({
    ...STAGE,
    ...TOKEN_SETTINGS,
    VARVE_INSECURE: 'true',
    VARVE_CORS_ORIGINS: 'https://app.example',
  }))
    vi.stubEnv(...entry);
  const { buffered } = (await builtFunctions()).load('api');
  const send = (method, headers) => {
    const event = {
      rawPath: '/v1/streams/a',
      rawQueryString: '',
      headers,
      requestContext: { http: { method } },
    };
    return buffered(event, { awsRequestId: 'id', getRemainingTimeInMillis: () => 60_000 });
  };
  const declare = async (headers) => (await send('PUT', headers)).statusCode;

  expect([
    await declare({}),
    await declare(await bearer('read:*/*')),
    await declare(await bearer('configure:*/a')),
  ]).toEqual([401, 403, 201]);
  const allowed = async (origin) =>
    (await send('OPTIONS', { origin, 'access-control-request-method': 'PUT' })).headers[
      'access-control-allow-origin'
    ];
  expect([await allowed('https://app.example'), await allowed('https://other.example')]).toEqual([
    'https://app.example',
    undefined,
  ]);
});
