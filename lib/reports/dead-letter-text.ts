/** What a trace has found in a group's dead-letter queue, in words (SPEC S32). */
import type { GroupTrace } from '../client/connect.ts';
import { describeTrace, errorText } from './diagnosis.ts';
import { count } from './units.ts';

type DeadLetter = NonNullable<GroupTrace['dead_letter']>;
type Search = NonNullable<GroupTrace['dead_letter_search']>;

/** Stands for a name that the caller may not know. */
export const HIDDEN_NAME = 'varve.hidden';

/** {@link describeTrace}, with the dead letter or the reason why there is none. */
export function describeOutcome(
  trace: GroupTrace,
  time: (ms: number) => string,
): ReturnType<typeof describeTrace> {
  const { group, dead_letter: letter, dead_letter_search: search } = trace;
  if (letter) return { group, state: 'dead-lettered', detail: letterText(letter, time) };
  const described = describeTrace(trace, time);
  if (search === undefined || trace.filtered) return described;
  const known = search.result === 'absent' ? 'finished or skipped' : described.detail;
  return { ...described, detail: `${known}; ${searchText(search)}` };
}

function letterText(
  { queue, offset, cause, reason, error, at }: DeadLetter,
  time: (ms: number) => string,
): string {
  const place = `in ${queue} at offset ${offset} since ${time(at)}`;
  return [place, ...new Set([cause, reason]), errorText(error)].filter(Boolean).join('; ');
}

function searchText({ result, queue, exchange, searched = 0 }: Search): string {
  const name = queue === HIDDEN_NAME ? 'its dead-letter queue' : queue;
  switch (result) {
    case 'absent':
      return `no dead letter is in ${name}`;
    case 'limit':
      return `the search of ${name} stopped at its limit, after ${count(searched)} messages`;
    case 'forbidden':
      return `you may not read ${name}`;
    case 'no_queue':
      return `its dead letters go to ${name}, which is not a queue`;
    case 'exchange':
      if (exchange === HIDDEN_NAME) return 'its dead letters go to an exchange';
      return `its dead letters go to the ${exchange ? `exchange ${exchange}` : 'default exchange'}`;
    default:
      return `${name} could not be read`;
  }
}

/** The words of the command that returns just this dead letter to its group. `flags` name the service. */
export function redriveWords(
  { queue, offset }: DeadLetter,
  flags: readonly string[] = [],
): readonly string[] {
  const options = ['--groups', '--offsets', `${offset}`, ...flags];
  const words = queue.startsWith('-') ? [...options, '--', queue] : [queue, ...options];
  return ['varve', 'queues', 'redrive', ...words];
}
