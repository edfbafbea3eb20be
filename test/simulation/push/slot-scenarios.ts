/** Streams that share invocations of the push function (PROTOCOL R28a). */
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { splitInvocations } from '../../../lib/core/push/invocations.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { setTarget } from '../../../lib/services/push/manage-target.ts';
import { startDueRunners } from '../../../lib/services/push/start-runners.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { batchOf } from '../../support/batches.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { interceptTable } from '../scenarios/intercept.ts';
import type { Scenario, Work } from '../scenarios/scenario.ts';
import { PushStage } from './push-stage.ts';

const STREAMS = ['a', 'b', 'c', 'd'];
const ROUNDS_MAX = 10;
const { signal } = new AbortController();

class SlotStage extends PushStage {
  readonly oracle = { check: () => this.#check() };
  /** By stream, the number of acknowledged publishes and the offsets that were handled. */
  readonly streams = new Map(STREAMS.map((name) => [name, { published: 0, handled: new Set() }]));
  /** The sort keys of wake items, and the partition keys of slot items. */
  readonly stored = new Set<string>();
  /** The invocations that were given a slot, whose lease has not ended, and that have not begun to leave. */
  readonly #holders = new Set<string>();
  #hasSlowCall = false;
  /** How long Lambda's event queue holds each invocation. */
  lateMs = 0;

  constructor(world, options) {
    super(world, options);
    this.pushInvocations = [1, 1, 2, 8][this.chance.below(4)];
    world.table.watch(({ key: { k, s }, before, after }) => {
      if (before?.h?.S && this.#hasLostSlot(before, after)) this.#holders.delete(before.h.S);
      if (k.startsWith('WS') && after && after.h.S !== before?.h.S) this.#holders.add(after.h.S);
      if (k.startsWith('W')) this.stored[after ? 'add' : 'delete'](k.startsWith('WS') ? k : s);
    });
  }

  /** A late invocation can take the place of a holder that has not begun. */
  #hasLostSlot({ h, l, r }, after): boolean {
    const isReplaced = this.lateMs > 0 && h.S !== r?.S && h.S !== after?.h?.S;
    return isReplaced || Number(l?.N) <= this.nowMs();
  }

  get unhandled() {
    return [...this.streams.values()].filter((one) => one.handled.size < one.published);
  }

  invoke(event): void {
    super.invoke(event, this.lateMs);
  }

  instance(process) {
    const { nowMs, alarm } = process.clock;
    const clock = {
      ...process.clock,
      // Without faults, clocks agree, so that no lease ends early.
      nowMs: this.isUnreliable ? nowMs : () => this.nowMs(),
      // Time would leap to the nine-minute handovers faster than runners could finish. The early ones remain.
      alarm: (ms, ring) => (ms < 540_000 ? alarm(ms, ring) : () => {}),
    };
    // The next wake-up can then reach an invocation whose runner has not heard that it sleeps.
    const table = interceptTable(process.table, async ({ method }, send) => {
      const result = await send();
      if (method === 'delete' && this.chance.percent(40)) await clock.wait(4_000, signal);
      return result;
    });
    return super.instance({ ...process, clock, table });
  }

  async interfere(process, call) {
    const [{ key, values }] = call.args;
    if (!key?.k.startsWith('WS')) return await super.interfere(process, call);
    if (call.method === 'delete') this.#holders.delete(values[':holder'].S);
    if (this.chance.percent(35)) await process.clock.wait(this.chance.below(600), signal);
  }

  /** One call may outlast the lease of its slot. */
  async handle({ clock }, { stream, chunks }) {
    for (const { base, count } of chunks)
      for (let at = base; at < base + count; at++) this.streams.get(stream).handled.add(at);
    const isSlow = !this.#hasSlowCall && this.chance.percent(5);
    this.#hasSlowCall ||= isSlow;
    await clock.wait(isSlow ? 20_000 : this.chance.below(200), signal);
    return { kind: 'done', failures: [] };
  }

  #check(): void {
    for (const { id } of this.unhandled) demand(this.stored.has(id), 'WAKE_UP_LOST', () => id);
    const { size } = this.#holders;
    const { slots } = splitInvocations(this.pushInvocations);
    demand(this.isUnreliable || size <= slots, 'OVER_THE_LIMIT', () => `${size} of ${slots}`);
  }
}

const publish: Work<SlotStage> = async (stage) => {
  const stream = STREAMS[stage.chance.below(STREAMS.length)];
  if (stage.chance.percent(10)) await stage.pause(12_000);
  const { kind } = await stage.call((one) => publishMessages(one, { stream, batch: batchOf('m') }));
  if (kind === 'answer') stage.streams.get(stream).published++;
};

const startDue = (instance) => startDueRunners(instance, instance.clock.nowMs() + 1);

/** Each invocation starts after its lease has ended, while the schedule keeps passing its slot on. */
async function publishWhileLate(stage: SlotStage): Promise<void> {
  stage.lateMs = 25_000;
  await publish(stage);
  for (let round = 0; stage.unhandled.length > 0; round++) {
    demand(round < ROUNDS_MAX, 'NEVER_FINISHED', () => 'no late invocation got its slot');
    await stage.pause(11_000);
    await stage.call(startDue);
  }
}

function sharing(isUnreliable: boolean): Pick<Scenario<SlotStage>, 'begin' | 'finish'> {
  return {
    async begin(world, options) {
      const stage = new SlotStage(world, { ...options, isUnreliable });
      await stage.calmly(async (instance) => {
        for (const [stream, known] of stage.streams) {
          const owner = { stream, group: 'g' };
          await declareStream(instance, stream, {});
          known.id = (await instance.log.tail(stream)).streamId;
          await declareGroup(instance, owner, {
            principal,
            start: { position: { kind: 'first' } },
          });
          await setTarget(instance, owner, { principal, fields: { function: 'f' } });
        }
      });
      return stage;
    },
    async finish(stage) {
      const { stored, streams } = stage;
      const left = () => `${[...stored]}`;
      demand(isUnreliable || stored.size === 0, 'LEFT_TO_THE_SCHEDULE', left);
      for (let round = 0; streams.values().some(({ id }) => stored.has(id)); round++) {
        demand(round < ROUNDS_MAX, 'WOKEN_FOREVER', left);
        await stage.calmly(async (instance) => {
          await instance.clock.wait(60_000, signal);
          await startDue(instance);
        });
      }
      demand(stage.unhandled.length === 0, 'NEVER_FINISHED', left);
    },
  };
}

export const SLOT_SCENARIOS: readonly Scenario<SlotStage>[] = [
  {
    name: 'push-sharing',
    ...sharing(true),
    cast: [
      { work: publish, clients: 3, rounds: 3 },
      { work: (stage) => stage.call(startDue), clients: 1, rounds: 3 },
    ],
  },
  {
    name: 'push-sharing-calmly',
    ...sharing(false),
    faults: CALM,
    waitsForResponses: true,
    cast: [{ work: publish, clients: 3, rounds: 4 }],
  },
  {
    name: 'push-sharing-late',
    ...sharing(false),
    faults: CALM,
    waitsForResponses: true,
    cast: [{ work: publishWhileLate, clients: 1, rounds: 3 }],
  },
];
