/** Computes the state of a source from what is known of it, for `varve status` and the console (SPEC MO20). */
import type { GroupInfo, QueueInfo, RetentionExcess, StreamInfo } from '../client/connect.ts';
import { backlogOf } from './backlog.ts';
import {
  diagnoseCache,
  diagnoseDamage,
  diagnoseGroup,
  diagnoseQueue,
  type Finding,
  stateOf,
} from './diagnosis.ts';
import { diagnoseKept, type KeptOwner, keptTotal } from './kept.ts';
import { diagnoseExcess } from './storage.ts';
import { plural } from './units.ts';

/** The dead messages that one source has in one queue. */
export interface Letters {
  readonly queue: string;
  readonly messages: number;
  /** Not all of that queue's messages were attributed, so the source can have more. */
  readonly isPartial: boolean;
}

interface WorkFacts {
  /** Its letters in the dead-letter queues that nobody consumes. */
  readonly deadLetters: readonly Letters[];
  /** Findings that took requests of their own, such as a dead-letter route that leads nowhere. */
  readonly checks: readonly Finding[];
  /** How long the caller has watched messages wait without one being finished. */
  readonly stalledMs?: number;
}

export interface QueueFacts extends WorkFacts {
  readonly kind: 'queue';
  readonly info: QueueInfo;
  readonly isDeadLetterQueue: boolean;
  /** Its keeping queue, if that has messages. */
  readonly keeping: QueueInfo | undefined;
  readonly excess: RetentionExcess | undefined;
}

export interface GroupFacts extends WorkFacts {
  readonly kind: 'group';
  readonly info: GroupInfo;
  /** Its own part of each keeping queue, which the groups of a stream share. */
  readonly kept: readonly Letters[];
  readonly nowMs: number;
}

/** A stream's own problems, apart from those of its groups. */
interface StreamFacts {
  readonly kind: 'stream';
  readonly info: StreamInfo;
  readonly superStream: string | undefined;
}

/** All messages of a keeping queue, as a problem of its owner. */
export interface KeepingFacts {
  readonly kind: 'keeping';
  readonly info: QueueInfo;
  readonly owner: KeptOwner;
}

export type SourceFacts = QueueFacts | GroupFacts | StreamFacts | KeepingFacts;

export interface SourceState {
  readonly state: ReturnType<typeof stateOf>;
  readonly findings: Finding[];
  /** Messages that are neither finished nor dead. */
  readonly backlog: number;
  /** All dead messages, wherever they are stored. It includes `kept` and `deadLettered`. */
  readonly dead: number;
  readonly kept: number;
  readonly deadLettered: number;
}

interface Assessment extends Partial<Pick<SourceState, 'backlog' | 'kept' | 'deadLettered'>> {
  readonly findings: Finding[];
  /** The dead messages that are still in the source itself. */
  readonly deadInPlace?: number;
}

export function sourceState(facts: SourceFacts): SourceState {
  const { findings, backlog = 0, deadInPlace = 0, kept = 0, deadLettered = 0 } = assess(facts);
  const dead = deadInPlace + kept + deadLettered;
  return { state: stateOf(findings), findings, backlog, dead, kept, deadLettered };
}

function assess(facts: SourceFacts): Assessment {
  switch (facts.kind) {
    case 'queue':
      return assessQueue(facts);
    case 'group':
      return assessGroup(facts);
    case 'stream':
      return assessStream(facts);
    case 'keeping':
      return { findings: diagnoseKept(facts.info, facts.owner), kept: facts.info.depth };
  }
}

function assessQueue(facts: QueueFacts): Assessment {
  const { info, keeping, deadLetters } = facts;
  const { name } = info;
  const commands = [{ action: 'queues dead', names: [name] }];
  return {
    findings: [
      ...diagnoseQueue(info, facts.isDeadLetterQueue, facts.stalledMs),
      ...diagnoseDamage(info),
      ...facts.checks,
      ...deadLetters.map(deadLetterFinding),
      ...diagnoseExcess(info, facts.excess),
      ...(keeping ? diagnoseKept(keeping, { kind: 'queue', name, commands }) : []),
    ],
    backlog: info.depth,
    deadInPlace: info.dead_lettering,
    kept: keeping?.depth ?? 0,
    deadLettered: keptTotal(deadLetters),
  };
}

function assessGroup({
  info,
  kept,
  deadLetters,
  checks,
  nowMs,
  stalledMs,
}: GroupFacts): Assessment {
  const keptCount = { messages: keptTotal(kept), isPartial: kept.some((one) => one.isPartial) };
  return {
    findings: [
      ...checks,
      ...diagnoseGroup(info, nowMs, stalledMs),
      ...deadLetters.map(deadLetterFinding),
      ...(kept.length > 0 ? [countFinding(keptCount, 'kept message')] : []),
    ],
    backlog: backlogOf(info),
    deadInPlace: info.dead,
    kept: keptCount.messages,
    deadLettered: keptTotal(deadLetters),
  };
}

function assessStream({ info, superStream }: StreamFacts): Assessment {
  const excess = diagnoseExcess({ name: info.name, superStream }, info.retention.excess);
  return { findings: [...diagnoseCache(info), ...excess] };
}

function deadLetterFinding(letters: Letters): Finding {
  const finding = countFinding(letters, 'dead letter');
  return { ...finding, text: `${finding.text} in ${letters.queue}` };
}

/** A source whose messages could not be counted is not known to be healthy, nor to be failing. */
function countFinding({ messages, isPartial }: Omit<Letters, 'queue'>, noun: string): Finding {
  if (messages === 0) return { tone: 'warn', text: `may have ${noun}s` };
  const text = `${isPartial ? 'at least ' : ''}${plural(messages, noun)}`;
  return { tone: 'warn', text, isFailure: true };
}
