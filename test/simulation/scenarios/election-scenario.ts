/** Single active consumers that come and go on servers which crash and stall (PROTOCOL R43). */
import { Elections } from '../../../lib/services/consumers/elections.ts';
import { demand } from '../oracle/violation.ts';
import { runOut } from './run-out.ts';
import type { Scenario } from './scenario.ts';
import { CALMLY, ROUGH, replaceServer, ServerStage, story } from './server-stage.ts';

/** In the second partition, each arrival and departure can change the wanted member. */
const PARTITION = 1;
const DELIVER_EVERY_MS = 250;
const LONG_MS = 120_000;
/** Of 2 s each: twice the expiry of a presence record and the interval of sweeps. */
const ROUNDS_MAX = 60;

class ElectionStage extends ServerStage {
  /** The turns in the order of their first delivery. */
  readonly turns = [];

  override async serve(server, shared): Promise<void> {
    server.elections = new Elections(shared);
    server.elections.start();
  }

  /** Undefined if the server gave no answer. A client goes on with its messages until it confirms that it has stopped. */
  async join(server, name: string, patienceMs?: number) {
    const { clock } = server.process;
    const member = { turn: undefined, seat: undefined, close: () => this.#leave(server, member) };
    const deliver = (turn) => {
      if (member.turn !== turn) return;
      if (member.seat?.isCurrent()) this.#record(turn);
      clock.alarm(DELIVER_EVERY_MS, () => deliver(turn));
    };
    const candidacy = {
      streamId: 's',
      name,
      partition: PARTITION,
      activate: () => {
        if (member.hasLeft) return;
        member.turn = { name, id: this.newNumber() };
        deliver(member.turn);
      },
      deactivate: () =>
        new Promise((resolve) => {
          clock.alarm(this.chance.below(4_000), () => {
            member.turn = undefined;
            resolve();
          });
        }),
    };
    const join = async () => {
      member.seat = await server.elections.join(candidacy).catch((error) => {
        member.turn = undefined;
        throw error;
      });
      server.links.add(member);
      return member;
    };
    return await this.on(server, join, patienceMs);
  }

  #leave(server, member): void {
    member.hasLeft = true;
    member.turn = undefined;
    if (server.links.delete(member)) server.process.run(() => member.seat.leave());
  }

  #record(turn): void {
    if (!this.turns.includes(turn)) this.turns.push(turn);
    const latest = this.turns.findLast(({ name }) => name === turn.name);
    demand(latest === turn, 'TWO_ACTIVE', () => `turn ${turn.id} delivers after ${latest.id}`);
  }
}

async function visit(stage: ElectionStage): Promise<void> {
  const server = stage.anyServer();
  const member = server && (await stage.join(server, 'g'));
  await stage.pause(stage.chance.below(20_000));
  member?.close();
}

/** A server that stalls for longer than its presence lasts is replaced while it believes that it is the holder. */
async function suspendHolder(stage: ElectionStage): Promise<void> {
  const holder = stage.servers.find(({ links }) => [...links].some(({ turn }) => turn));
  holder?.process.stall(25_000 + stage.chance.below(20_000));
}

async function begin(world, { seed }): Promise<ElectionStage> {
  const stage = new ElectionStage(world, seed);
  stage.client(() => stage.startServer(CALMLY).then(() => stage.crashAll()));
  await runOut(stage);
  return stage;
}

/** Whatever the crashed servers have left, new members get their turns in order, and then no record remains. */
async function finish(stage: ElectionStage): Promise<void> {
  stage.client(async () => {
    const servers = [await stage.startServer(CALMLY), await stage.startServer(CALMLY)];
    const eventually = async (invariant, holds) => {
      for (let round = 0; !(await holds()); round++) {
        // A leap in time can end the presence of a server, which closes its members.
        if (servers.some(({ hasLostPresence }) => hasLostPresence)) return;
        demand(round < ROUNDS_MAX, invariant, () => `after ${round} rounds`);
        await stage.pause(2_000);
      }
    };
    const first = await stage.join(servers[0], 'g', LONG_MS);
    await eventually('NO_HOLDER', () => first?.turn);
    const second = await stage.join(servers[1], 'g', LONG_MS);
    await eventually('NO_HANDOVER', () => second?.turn && !first?.turn);
    for (const member of [first, second]) member?.close();
    await stage.join(servers[1], 'abandoned', LONG_MS);
    servers[1].process.crash();
    const list = () => servers[0].components.smallItems.list('election', {});
    await eventually(
      'RECORD_LEAKED',
      async () => (await stage.on(servers[0], list, LONG_MS))?.items.length === 0,
    );
    stage.crashAll();
  });
  await runOut(stage);
}

export const ELECTION_SCENARIO: Scenario<ElectionStage> = {
  name: 'electing',
  begin,
  finish,
  faults: ROUGH,
  cast: story([
    [visit, 6, 500],
    [visit, 6, 500],
    [visit, 6, 3_000],
    [replaceServer, 2, 30_000],
    [suspendHolder, 1, 20_000],
  ]),
};
