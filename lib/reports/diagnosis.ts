/** Decides which groups and queues need attention. A finding is `bad` only if work is not progressing. */

import type {
  GroupInfo,
  GroupTrace,
  HandlerError,
  KeyLoad,
  PushStatus,
  QueueInfo,
  StreamInfo,
} from '../client/connect.ts';
import { type CommandWords, commandLine } from './command-line.ts';
import { FAILING_KEY_ADVICE, type FailingKey, failingKeyText } from './failing-keys.ts';
import { slowCallsFinding } from './slow-calls.ts';
import { duration, plural } from './units.ts';

export interface Vitals {
  readonly dead: number;
  /** The dead messages hold back their successors. */
  readonly isHeld?: boolean;
  readonly unfinished: number;
  /** Positive if any worker is present or holds messages. */
  readonly members: number;
  readonly oldestMs: number;
  /** How long the caller has watched messages wait without one being finished. */
  readonly stalledMs?: number;
  readonly isAtKeyLimit?: boolean;
  /** Under key order that limit stops delivery, and under fairness it only ends the turns. */
  readonly isOrdered?: boolean;
  /** Set under a rate per key. */
  readonly ratedKeys?: readonly KeyLoad[] | undefined;
  /** Set if there is a push target. */
  readonly push?:
    | Pick<
        PushStatus,
        'state' | 'failing_since' | 'failing_keys' | 'slow_keys' | 'refused_messages'
      >
    | undefined;
}

export interface Remedy {
  readonly text: string;
  readonly command?: CommandWords;
  readonly removesMessages?: true;
}

export interface Finding {
  readonly tone: 'bad' | 'warn';
  readonly text: string;
  /** The cause and the fix, where the text does not imply them. */
  readonly advice?: string;
  /** The message keys that the advice quotes. */
  readonly keys?: readonly (string | null)[];
  /** The advice is the command that shows the errors of waiting retries. */
  readonly isRetrying?: true;
  /** The ways out, first those that lose nothing. */
  readonly remedies?: readonly Remedy[];
  /** Handlers have failed, so waiting alone does not resolve it. */
  readonly isFailure?: true;
  readonly isHold?: true;
  /** It is shown, but leaves the state as it is, because monitors act on the state. */
  readonly isNotice?: true;
}

/** By {@link severity}. */
const STATES = ['healthy', 'waiting', 'stuck'] as const;

/** Longer than the default lease, so that a restarting worker raises no alarm. */
export const STUCK_MS = 60_000;

/** A message that has failed this often is unlikely to succeed without a fix. */
const STUCK_FAILURES = 3;

export function diagnose(vitals: Vitals): Finding[] {
  if (vitals.isHeld) return diagnoseHold(vitals);
  const { dead, unfinished, members, oldestMs, stalledMs = 0, push } = vitals;
  const isUnattended = unfinished > 0 && members === 0 && !push;
  const isLate = unfinished > 0 && oldestMs >= STUCK_MS;
  const isStalled = isLate && !isUnattended && !waitsOnRequest(vitals) && stalledMs >= STUCK_MS;
  const findings: (Finding | false)[] = [
    isUnattended && { tone: isLate ? 'bad' : 'warn', text: 'no workers' },
    isStalled && { tone: 'bad', text: `no progress for ${duration(stalledMs)}` },
    vitals.isAtKeyLimit === true && keyLimitFinding(vitals),
    push?.state === 'unavailable' && { tone: 'bad', text: 'target unavailable' },
    push?.failing_since !== undefined &&
      ['idle', 'running'].includes(push.state) && {
        tone: 'warn',
        text: 'calls to the target fail',
        isFailure: true,
      },
    failingKeysFinding(push?.failing_keys ?? []),
    slowCallsFinding(push?.slow_keys),
    push?.state === 'paused' && { tone: 'warn', text: 'target paused' },
    Boolean(push?.refused_messages?.some(({ retry_at }) => retry_at)) && {
      tone: 'warn',
      text: 'target refuses some messages',
    },
    isLate && { tone: 'warn', text: `${duration(oldestMs)} behind` },
    rateFinding(waitingKeysOf(vitals)),
    dead > 0 && { tone: 'warn', text: plural(dead, 'dead message'), isFailure: true },
  ];
  return findings.filter((finding) => finding !== false);
}

/** A hold explains the backlog and the failed calls. What would also stop a redrive remains. */
function diagnoseHold({ dead, members, isAtKeyLimit, push }: Vitals): Finding[] {
  const text = `held by ${plural(dead, 'dead message')}`;
  const target = push && { state: push.state };
  return [
    { tone: 'bad', text, isHold: true },
    ...(isAtKeyLimit ? [{ tone: 'bad', text: 'other keys wait too' } as const] : []),
    ...diagnose({ dead: 0, unfinished: dead, members, oldestMs: 0, push: target }),
  ];
}

/** Whether a paused target, a rate or the pauses of keys explain why nothing is delivered. */
function waitsOnRequest(vitals: Vitals): boolean {
  const keys = waitingKeysOf(vitals);
  return vitals.push?.state === 'paused' || (keys.length > 0 && keys.every(isHeldBack));
}

function waitingKeysOf({ ratedKeys = [] }: Vitals): readonly KeyLoad[] {
  return ratedKeys.filter(({ waiting }) => waiting > 0);
}

function isHeldBack(key: KeyLoad): key is Required<KeyLoad> {
  return key.ready_at !== undefined;
}

/** Names the key that waits longest. Only a notice, because the setting or a handler has asked for the wait (SPEC K12). */
function rateFinding(waitingKeys: readonly KeyLoad[]): Finding | false {
  const [last] = waitingKeys.filter(isHeldBack).sort((a, b) => b.ready_at - a.ready_at);
  if (last === undefined) return false;
  const time = new Date(last.ready_at).toISOString();
  const advice = `has keys that wait for rate_per_key or a pause; ${JSON.stringify(last.key)} waits longest, until ${time}; a retry with a key ends that key’s pause`;
  return {
    tone: 'warn',
    text: 'keys wait for their rate or a pause',
    advice,
    keys: [last.key],
    isNotice: true,
  };
}

function failingKeysFinding(keys: readonly FailingKey[]): Finding | false {
  if (keys.length === 0) return false;
  const isProbed = keys.some(({ probed }) => probed);
  const text = isProbed ? 'retries get only probes' : 'calls of some keys fail';
  const advice = `has keys whose calls fail: ${failingKeysText(keys)}`;
  return {
    tone: 'warn',
    text,
    advice: isProbed ? `${advice}; ${FAILING_KEY_ADVICE}` : advice,
    keys: keys.map(({ key }) => key),
    // While other keys succeed, the work progresses.
    ...(isProbed ? { isFailure: true } : { isNotice: true }),
  };
}

export function failingKeysText(
  keys: readonly FailingKey[],
  timeText = (ms: number): string => new Date(ms).toISOString(),
): string {
  const texts = keys.map((key) =>
    failingKeyText(key, {
      since: timeText(key.failing_since),
      said: errorText(key.last_error.error),
    }),
  );
  return texts.join('; ');
}

function keyLimitFinding({ isOrdered, ratedKeys }: Vitals): Finding {
  if (isOrdered) return { tone: 'bad', text: 'stopped at its limit of waiting keys' };
  const text = 'more keys wait than can take turns';
  const advice = ratedKeys
    ? 'has reached a limit of rate_per_key or of pauses, so further keys or retries wait: 1,024 keys with a backlog, 128 with retries, or 4,096 in flight, paused or within their interval; spread the keys over a super stream'
    : 'has too many waiting keys, so further ones wait in publishing order; add workers, or spread the keys over a super stream';
  return { tone: 'warn', text, advice };
}

/** For a resource whose description failed. Throws any error other than damage. */
export function diagnoseFailure(error: { readonly code?: string }): Finding[] {
  if (error.code !== 'corrupt_data') throw error;
  return [{ tone: 'bad', text: 'stored data is damaged' }];
}

/** A queue is still described when damaged or missing data has stopped it (SPEC FD40). */
export function diagnoseDamage(queue: QueueInfo): Finding[] {
  const { warnings = [] }: Pick<GroupInfo, 'name' | 'warnings'> = queue;
  return warnings
    .filter(({ code }) => code === 'corrupt_data')
    .map(({ message }) => ({ tone: 'bad', text: 'stored data is damaged', advice: message }));
}

export function refusedMessage({
  stream,
  offset,
  code,
}: NonNullable<PushStatus['refused_messages']>[number]): string {
  return `offset ${offset} of ${stream} (${code})`;
}

/** Like {@link errorText}, for a place that shows no reason. A handler that reports a class gives its message as the reason. */
export function exampleText({
  reason,
  error,
}: {
  readonly reason: string;
  readonly error?: HandlerError;
}): string | undefined {
  return errorText(error?.type ? { message: reason, ...error } : error);
}

/** One line, such as `TypeError: total is undefined (request 5b1e…)`. */
export function errorText({
  type,
  message,
  request_id: id,
  response,
}: HandlerError = {}): string | undefined {
  const said = [type, message, response].filter(Boolean).join(': ');
  return (id ? `${said} (request ${id})`.trim() : said) || undefined;
}

export function isStoppedAt(head: { readonly failures: number; readonly ageMs: number }): boolean {
  return head.failures >= STUCK_FAILURES && head.ageMs >= STUCK_MS;
}

interface FailedMessage {
  readonly offset: number;
  readonly partition?: number | undefined;
  readonly reason?: string;
  readonly error?: HandlerError;
}

/** Such as `offset 2 of partition 1`. */
export function placeText({ offset, partition }: FailedMessage): string {
  return partition === undefined
    ? `offset ${offset}`
    : `offset ${offset} of partition ${partition}`;
}

/** Such as `TypeError: total is undefined`. */
export function causeText({ reason = '', error }: FailedMessage): string {
  return exampleText({ reason, ...(error && { error }) }) ?? (reason || 'no reason given');
}

export function stopText(message: FailedMessage & { readonly failures: number }): string {
  return `has stopped at ${placeText(message)}, which has failed ${plural(message.failures, 'time')}: ${causeText(message)}`;
}

export function severity(findings: readonly Finding[]): 0 | 1 | 2 {
  if (findings.every(({ isNotice }) => isNotice)) return 0;
  return findings.some(({ tone }) => tone === 'bad') ? 2 : 1;
}

/** Refines {@link STATES}: `failing` is a kind of `waiting`, and `held` is as severe as `stuck`. */
export function stateOf(
  findings: readonly Finding[],
): (typeof STATES)[number] | 'failing' | 'held' {
  if (findings.some(({ isHold }) => isHold)) return 'held';
  const state = STATES[severity(findings)];
  return state === 'waiting' && findings.some(({ isFailure }) => isFailure) ? 'failing' : state;
}

export function isHeld({ settings, dead }: GroupInfo): boolean {
  return settings['on_failure'] === 'hold' && dead > 0;
}

export function diagnoseGroup(group: GroupInfo, now: number, stalledMs = 0): Finding[] {
  const { dead, lag, ready, inflight, members, push } = group;
  const oldest = Math.min(
    ...(group.partitions ?? [group]).map((one) => one.oldest?.timestamp ?? now),
  );
  const progress = diagnose({
    dead,
    isHeld: isHeld(group),
    unfinished: lag.messages + ready + group.deferred,
    members: members.length + inflight,
    oldestMs: Math.max(now - oldest, lag.ms),
    // A retry that waits for its backoff is no stall.
    stalledMs: lag.messages > 0 ? stalledMs : 0,
    isAtKeyLimit: (group.partitions ?? [group]).some((one) => one.waiting_keys_full),
    isOrdered: group.settings['ordering'] === 'key',
    ratedKeys: ratedKeysOf(group),
    push,
  });
  const errors = {
    action: 'groups errors',
    names: [group.super_stream ?? group.stream ?? 'STREAM', group.name],
    flags: group.partitions ? ['--super-stream'] : [],
  };
  return [...progress, ...diagnoseRetrying(ready, errors), ...diagnoseFilter(group)];
}

/** Only a notice, because some retries are part of normal work. The counts do not tell a failure from a delay (SPEC S38). */
function diagnoseRetrying(retrying: number, errors: CommandWords): Finding[] {
  if (retrying === 0) return [];
  const text = `${plural(retrying, 'message')} failing or postponed`;
  const command = commandLine({ ...errors, flags: ['--waiting', ...(errors.flags ?? [])] }, []);
  const advice = `has ${text}; for their errors and keys, run: ${command}`;
  return [{ tone: 'warn', text, advice, isRetrying: true, isNotice: true }];
}

function ratedKeysOf({
  settings,
  top_keys: keys = [],
}: GroupInfo | QueueInfo): Vitals['ratedKeys'] {
  return settings['rate_per_key'] || keys.some(isHeldBack) ? keys : undefined;
}

const FILTER_PROBLEMS: ReadonlyMap<string, string> = new Map([
  ['filter_never_matches', 'a filter condition never matches'],
  ['filter_looks_like_header', 'filter is no header condition'],
  ['filter_nesting_ignored', 'filter ignores nesting'],
]);

/** A group that passes over the wanted messages has no backlog to show for it (SPEC F12). */
function diagnoseFilter({ warnings = [] }: GroupInfo): Finding[] {
  return warnings.flatMap(({ code, field, message }) => {
    const text = FILTER_PROBLEMS.get(code);
    const advice = message.slice(message.indexOf(field));
    return text === undefined ? [] : [{ tone: 'warn', text, advice }];
  });
}

/** Describes the role of a queue in MQTT, if it has one. */
export function mqttRoleOf({ type, mqtt_subscription }: QueueInfo): string | undefined {
  if (mqtt_subscription) return 'MQTT group';
  return type === 'mqtt' ? 'MQTT session' : undefined;
}

export function diagnoseQueue(
  queue: QueueInfo,
  isDeadLetterQueue: boolean,
  stalledMs = 0,
): Finding[] {
  const backlog = diagnoseBacklog(queue, isDeadLetterQueue, stalledMs);
  const retrying = diagnoseRetrying(queue.retrying, {
    action: 'queues errors',
    names: [queue.name],
  });
  return [...diagnoseHead(queue), ...diagnoseCache(queue), ...backlog, ...retrying];
}

/** SPEC Q15. */
function diagnoseHead({ failing_head: head, push }: QueueInfo): Finding[] {
  if (head === undefined || !isStoppedAt({ ...head, ageMs: head.age_ms })) return [];
  const fixes = [
    'later messages wait behind it, so fix the handler, set a backoff to let them pass, or set max_attempts to give it up',
    ...(push ? ['then resume the target to end its wait'] : []),
  ];
  const advice = [stopText(head), ...fixes].join('; ');
  return [{ tone: 'bad', text: `stopped at ${placeText(head)}`, advice }];
}

export function diagnoseCache({ early_eviction: eviction }: QueueInfo | StreamInfo): Finding[] {
  if (eviction === undefined) return [];
  const text = 'forgets duplicates early';
  const lasted = eviction.lasted_ms < 1_000 ? 'under a second' : duration(eviction.lasted_ms);
  const cause = `a deduplication value lasted ${lasted} before ${plural(eviction.cache_size, 'newer one')} evicted it; raise deduplication.cache_size, or send an idempotency_key, which lasts for a set time`;
  const advice = `${text}, most recently at ${new Date(eviction.at).toISOString()}: ${cause}`;
  return [{ tone: 'warn', text, advice }];
}

export function isUnconsumed({ members, unacknowledged, push }: QueueInfo): boolean {
  return members + unacknowledged === 0 && !push;
}

function diagnoseBacklog(
  queue: QueueInfo,
  isDeadLetterQueue: boolean,
  stalledMs: number,
): Finding[] {
  const { depth, retrying, push } = queue;
  const members = queue.members + queue.unacknowledged;
  // Dead letters wait for a person, not for a worker.
  if (isDeadLetterQueue && isUnconsumed(queue))
    return depth > 0 ? [{ tone: 'warn', text: plural(depth, 'dead letter') }] : [];
  // An MQTT session keeps messages while its client is offline.
  if (queue.type === 'mqtt' && members === 0) return [];
  return diagnose({
    dead: queue.dead_lettering,
    unfinished: depth,
    members,
    oldestMs: queue.oldest_age_ms,
    stalledMs: depth > retrying ? stalledMs : 0,
    isAtKeyLimit: queue.waiting_keys_full === true,
    ratedKeys: ratedKeysOf(queue),
    push,
  });
}

const UNTRACKED: Partial<Record<GroupTrace['state'], string>> = {
  unknown: 'the group is damaged; run varve audit',
  passed: 'finished, skipped or dead-lettered',
  dead: 'its dead letter is being copied',
};

const TYPE_WORDS: Readonly<Record<string, string>> = {
  list: 'a list',
  object: 'an object',
  number: 'a number',
  boolean: 'a boolean',
};

/** SPEC F14, F15. */
function exclusionText(headers: GroupTrace['unmatchable_headers'] = []): string {
  const reasons = headers.map(
    ({ name, type }) =>
      `its header ${JSON.stringify(name)} is ${TYPE_WORDS[type] ?? type}, not text`,
  );
  return ['the filter excludes it', ...reasons].join('; ');
}

/** A message's state in one group, in words. */
export function describeTrace(
  { group, state, delivery, filtered, unmatchable_headers: headers }: GroupTrace,
  time: (ms: number) => string,
): Record<'group' | 'state' | 'detail', string> {
  const exclusion = filtered && exclusionText(headers);
  if (!delivery) return { group, state, detail: exclusion || (UNTRACKED[state] ?? '') };
  const { status, attempt, due, history } = delivery;
  const { reason, error } = delivery.reason ? delivery : (history.at(-1) ?? delivery);
  const when = due === undefined ? '' : ` ${status === 'inflight' ? 'until' : 'at'} ${time(due)}`;
  const step =
    status === 'deferred' ? 'behind an earlier message of its key' : `attempt ${attempt}${when}`;
  const detail = [step, reason, errorText(error), exclusion].filter(Boolean).join('; ');
  return { group, state: state === 'inflight' ? 'in flight' : state, detail };
}
