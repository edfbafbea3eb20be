/**
 * Saves a table on which a checkout's release has stored its plan and then failed. Never overwrite that of a released layout.
 *
 *   node test/upgrade/write-open-plan.ts CHECKOUT
 */
import { globSync } from 'node:fs';
import { resolve } from 'node:path';
import { argv } from 'node:process';
import { pathToFileURL } from 'node:url';
import { writeFixture } from './fixture-file.ts';

const [checkout] = argv.slice(2);
if (checkout === undefined) throw new Error('usage: write-open-plan.ts CHECKOUT');
const load = (name) => import(pathToFileURL(resolve(checkout, name)).href);
const [layoutFile] = globSync('lib/**/aws/shared/table-layout.ts', { cwd: checkout });
const { LAYOUT_VERSION } = await load(layoutFile);
const { unavailableError } = await load('lib/ports/store-error.ts');
const { releaseDue } = await load('lib/services/delayed/release-due.ts');
const { publishMessages } = await load('lib/services/publish/publish-messages.ts');
const { createFleet } = await load('test/bench/simulated-aws/fleet.ts');
const { batchOf } = await load('test/support/batches.ts');

const fleet = createFleet(1);
const { table, objects } = fleet;
const files = {};
objects.watch(({ name, bytes }) => {
  files[name] = bytes;
});
const api = fleet.instance({ table, objects, wakeDeliverer: async () => {} });
const messages = [];
// Two bulks and some single items, interleaved over ten seconds. Each text is its delay.
for (const [request, length] of [100, 100, 5].entries()) {
  const delays = Array.from({ length }, (_, at) => 1 + request + (at * 10_000) / length);
  const delayed = delays.map((ms, index) => ({
    index,
    field: 'delay_ms',
    delay: { kind: 'after', ms },
  }));
  const batch = batchOf(...delays.map(String));
  const { held } = await publishMessages(api, { stream: 's', create: true, batch, delayed });
  messages.push(...held.map(({ id, index }) => ({ id, text: String(delays[index]) })));
}
await fleet.run(fleet.sleep(5_000));
const failing = { ...objects, put: () => Promise.reject(unavailableError('down')) };
const deliverer = fleet.instance({ table, objects: failing, autoExpress: false });
await fleet.run(releaseDue(deliverer, new AbortController().signal));

writeFixture(new URL(`open-plans/layout-${LAYOUT_VERSION}.json.gz`, import.meta.url), {
  nowMs: fleet.clock.nowMs(),
  messages: messages.sort((a, b) => (a.id < b.id ? -1 : 1)),
  items: table.items(),
  files,
});
