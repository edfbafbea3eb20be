import { expect, test } from 'vitest';
import { createBlockFilter } from '../../lib/stores/format/segments/block-filter.ts';
import { SummaryBuilder } from '../../lib/stores/format/segments/summary-builder.ts';
import { encodeRecords } from '../../lib/wire/record.ts';

test('IN2 F7: a packed block is not skipped for an HTTP header in another letter case', () => {
  const builder = new SummaryBuilder();
  const headers = Buffer.from('{"region"\t:"eu"}');
  builder.add(encodeRecords([{ body: Buffer.from('1'), contentType: 'text/plain', headers }]), 1);
  const summary = builder.finish();
  const mayMatch = (text) =>
    createBlockFilter({ match: 'all', parts: [{ kind: 'header', name: 'Region', texts: [text] }] })(
      summary,
    );

  expect([mayMatch('eu'), mayMatch('us')]).toEqual([true, false]);
});
