import { expect, test } from 'vitest';
import { errorOf, failureOf } from '../../../lib/stores/aws/sdk/aws-error.ts';
import { requireResources } from '../../../lib/stores/aws/sdk/store-resources.ts';
import { createManualClock } from '../../support/manual-clock.ts';

const LOCATION = { table: 'events', bucket: 'bodies', region: 'eu-west-1' };

function denied(operation: string) {
  const cause = Object.assign(new Error('Access Denied'), { name: 'AccessDenied' });
  return () => Promise.reject(errorOf(failureOf(cause), { operation, sideEffects: 'none', cause }));
}

test.each([
  ['bucket "bodies"', { bucket: async () => {}, table: denied('GetObject') }],
  ['bucket "bodies"', { bucket: denied('ListObjectsV2'), table: denied('ListObjectsV2') }],
  ['table "events"', { bucket: async () => {}, table: denied('GetItem') }],
])("a failure of the table's probe names %s once (%#)", async (subject, probes) => {
  await expect(requireResources(probes, LOCATION, createManualClock(0))).rejects.toMatchObject({
    message: `cannot use ${subject} at eu-west-1: Access Denied`,
  });
});
