/** The layout version, through the entry points of the server, the functions and the audit. */
import { beforeEach, expect, test, vi } from 'vitest';
import { openStore as openFunctionStore } from '../../../functions/store.ts';
import { openAwsAudit } from '../../../lib/aws/open-aws.ts';
import { createAws } from '../../../lib/aws/sdk/create-aws.ts';
import { LAYOUT_KEY, LAYOUT_VERSION } from '../../../lib/aws/shared/table-layout.ts';
import { createPrometheusMeter } from '../../../lib/http/system/prometheus-meter.ts';
import { openStore } from '../../../lib/open-store.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { createSystemRandom } from '../../../lib/process/system-random.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { fixturePath, loadAws, readFixture } from '../../upgrade/fixture-file.ts';

vi.mock('../../../lib/aws/sdk/create-aws.ts');

const RELEASED = readFixture(fixturePath('aws-layout-1-cb1d476'));
const NEWER = LAYOUT_VERSION + 1;
const LAYOUT_ERROR = `the table has layout ${NEWER}, but this version of Varve supports layouts up to`;
const settings = { kind: 'aws', bucket: 'b', table: 't', region: 'r' };
const clock = createManualClock(RELEASED.nowMs);
const { signal } = new AbortController();
const parts = () => ({
  clock,
  random: createSystemRandom(),
  meter: createPrometheusMeter(),
  telemetry: { error() {} },
});
const openFunction = () => openFunctionStore({ settings, ...parts() });
const audit = () =>
  openAwsAudit(settings, parts()).audit.run({ found() {}, progress() {} }, signal);
const stamp = (layout) =>
  aws.table.update({
    key: LAYOUT_KEY,
    update: 'SET #v = :v',
    values: { ':v': { N: `${layout}` } },
  });
const storedLayout = async () => (await aws.table.get(LAYOUT_KEY))?.v.N;

let aws = null;
beforeEach(async () => {
  aws = await loadAws(RELEASED);
  createAws.mockReturnValue({ ...aws, close() {} });
});

test('the server stamps an unversioned table and changes nothing else', async () => {
  await openStore(settings, parts());
  expect(await storedLayout()).toBe('4');
  expect(aws.table.items().filter(({ k }) => k.S !== LAYOUT_KEY.k)).toEqual(RELEASED.items);
});

test('the audit leaves an unversioned table as it is', async () => {
  await audit();
  expect(aws.table.items()).toEqual(RELEASED.items);
});

test('a cold start costs one read', async () => {
  await stamp(LAYOUT_VERSION);
  const [get, update] = [vi.spyOn(aws.table, 'get'), vi.spyOn(aws.table, 'update')];
  const { log } = await openFunction();
  await Promise.all([log.tail('orders'), log.tail('jobs')]);
  await log.tail('history');
  expect(get.mock.calls.filter(([key]) => key === LAYOUT_KEY)).toHaveLength(1);
  expect(update).not.toHaveBeenCalled();
});

test.each([
  ['the server', () => openStore(settings, parts())],
  ['a function', async () => (await openFunction()).maintenance.run(signal)],
  ['the audit', audit],
])('%s rejects a newer layout', async (_name, run) => {
  await stamp(NEWER);
  const before = aws.table.items();
  await expect(run()).rejects.toThrow(LAYOUT_ERROR);
  expect(aws.table.items()).toEqual(before);
});

test('a warm instance notices a newer layout within five minutes', async () => {
  const { log } = await openFunction();
  await log.tail('orders');
  await stamp(NEWER);
  await clock.advance(5 * 60_000);
  await expect(log.tail('orders')).rejects.toThrow(LAYOUT_ERROR);
  await expect(log.tail('orders')).rejects.toThrow(LAYOUT_ERROR);
});

test('a concurrent upgrade by a newer build is not overwritten', async () => {
  vi.spyOn(aws.table, 'get').mockImplementationOnce(async () => void (await stamp(NEWER)));
  await expect(openStore(settings, parts())).rejects.toThrow(LAYOUT_ERROR);
  expect(await storedLayout()).toBe(`${NEWER}`);
});

test('a failed check has no side effects for the caller and is retried', async () => {
  const lost = new StoreError('no response', { kind: 'timeout', sideEffects: 'possible' });
  vi.spyOn(aws.table, 'update').mockRejectedValueOnce(lost);
  const { log } = await openFunction();
  await expect(log.tail('orders')).rejects.toMatchObject({ sideEffects: 'none' });
  expect(await log.tail('orders')).toMatchObject({ next: 42 });
});
