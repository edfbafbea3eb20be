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
import { count, plural } from './units.ts';

/** The dead messages that one source has in one queue. */
export interface Letters {
  readonly queue: string;
  readonly messages: number;
  /** Not all of that queue's messages were attributed, so the source can have more. */
  readonly isPartial: boolean;
}

/** What was found on a source's dead-letter route. */
export interface DeadLetterFacts {
  /** Its letters in the queues on that route, apart from those that workers take or that return as retries. */
  readonly deadLetters: readonly Letters[];
  /** The route leads to a name that the caller may not inspect. */
  readonly isRouteHidden: boolean;
}

interface WorkFacts extends DeadLetterFacts {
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
  /** The name of its stream or super stream. */
  readonly source: string;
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
  /** How many of them the caller already counts at their groups. */
  readonly inGroups?: number;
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
  /** Not every message was checked, so `dead` is a lower bound. */
  readonly isPartial: boolean;
}

interface Assessment
  extends Partial<Pick<SourceState, 'backlog' | 'kept' | 'deadLettered' | 'isPartial'>> {
  readonly findings: Finding[];
  /** The dead messages that are still in the source itself. */
  readonly deadInPlace?: number;
}

/** Only a notice, because the caller's scopes say nothing about the source. */
const HIDDEN_ROUTE: Finding = {
  tone: 'warn',
  text: 'dead letters not checked: no permission',
  isNotice: true,
};

export function sourceState(facts: SourceFacts): SourceState {
  const { findings, ...counts } = assess(facts);
  const { backlog = 0, deadInPlace = 0, kept = 0, deadLettered = 0, isPartial = false } = counts;
  const dead = deadInPlace + kept + deadLettered;
  return { state: stateOf(findings), findings, backlog, dead, kept, deadLettered, isPartial };
}

/** A lower bound ends with `+`. */
export function deadCount({ dead, isPartial }: SourceState): string {
  return `${count(dead)}${isPartial ? '+' : ''}`;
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
      return assessKeeping(facts);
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
      ...routeFindings(facts),
      ...diagnoseExcess(info, facts.excess),
      ...(keeping ? diagnoseKept(keeping, { kind: 'queue', name, commands }) : []),
    ],
    backlog: info.depth,
    deadInPlace: info.dead_lettering,
    kept: keeping?.depth ?? 0,
    deadLettered: keptTotal(deadLetters),
    isPartial: facts.isRouteHidden || hasPartial(deadLetters),
  };
}

function assessGroup(facts: GroupFacts): Assessment {
  const { info, kept, deadLetters } = facts;
  return {
    findings: [
      ...facts.checks,
      ...diagnoseGroup(info, facts.nowMs, facts.stalledMs),
      ...routeFindings(facts),
      ...(kept.length > 0 ? [keptFinding(facts)] : []),
    ],
    backlog: backlogOf(info),
    deadInPlace: info.dead,
    kept: keptTotal(kept),
    deadLettered: keptTotal(deadLetters),
    isPartial: facts.isRouteHidden || hasPartial([...deadLetters, ...kept]),
  };
}

/** If the groups count all messages, only a problem of the whole keeping queue remains. */
function assessKeeping({ info, owner, inGroups = 0 }: KeepingFacts): Assessment {
  const kept = Math.max(info.depth - inGroups, 0);
  const findings = diagnoseKept(info, owner).filter(({ tone }) => kept > 0 || tone === 'bad');
  return { findings, kept };
}

function assessStream({ info, superStream }: StreamFacts): Assessment {
  const excess = diagnoseExcess({ name: info.name, superStream }, info.retention.excess);
  return { findings: [...diagnoseCache(info), ...excess] };
}

function hasPartial(letters: readonly Letters[]): boolean {
  return letters.some(({ isPartial }) => isPartial);
}

function routeFindings({ deadLetters, isRouteHidden }: DeadLetterFacts): Finding[] {
  return [...deadLetters.map(deadLetterFinding), ...(isRouteHidden ? [HIDDEN_ROUTE] : [])];
}

function deadLetterFinding(letters: Letters): Finding {
  const { queue } = letters;
  const finding = countFinding(letters, 'dead letter');
  const command = { action: 'queues errors', names: [queue] };
  return {
    ...finding,
    text: `${finding.text} in ${queue}`,
    remedies: [{ text: `Count the errors in ${queue}`, command }],
  };
}

function keptFinding({ source, info, kept }: GroupFacts): Finding {
  const command = {
    action: 'groups dead',
    names: [source, info.name],
    flags: info.partitions ? ['--super-stream'] : [],
  };
  return {
    ...countFinding({ messages: keptTotal(kept), isPartial: hasPartial(kept) }, 'kept message'),
    remedies: [{ text: 'List the kept messages', command }],
  };
}

/** A source whose messages could not be counted is not known to be healthy, nor to be failing. */
function countFinding(letters: Omit<Letters, 'queue'>, noun: string): Finding {
  const text = countText(letters, noun);
  return letters.messages === 0 ? { tone: 'warn', text } : { tone: 'warn', text, isFailure: true };
}

/** As in "2 dead letters", "at least 2 dead letters" or "may have dead letters". */
export function countText({ messages, isPartial }: Omit<Letters, 'queue'>, noun: string): string {
  if (messages === 0) return `may have ${noun}s`;
  return `${isPartial ? 'at least ' : ''}${plural(messages, noun)}`;
}
