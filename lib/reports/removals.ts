/** Puts what a change would remove into words, for the command and the console (SPEC T36, T39, T52). */
import type { Removal, Removals, Repeat } from '../client/connect.ts';
import { guideFieldNames } from '../core/queues/guide-names.ts';
import { asFields } from '../wire/fields.ts';
import { count, plural } from './units.ts';

/** Keeps the lines on one screen, above the question that follows them. */
const RESOURCES_SHOWN_MAX = 20;
const LATER = 'would lose no message at once, but the change can remove messages later';
const UNIT_WORDS: Readonly<Record<string, string>> = {
  Y: 'year',
  M: 'month',
  D: 'day',
  h: 'hour',
  m: 'minute',
  s: 'second',
  ms: 'millisecond',
};

/** False for a wrong request or a missing permission, which the change itself reports. */
export function isFailedPreview(error: unknown): boolean {
  const { code, status } = asFields(error);
  return code === 'not_found' || code === 'bad_answer' || status === 429 || Number(status) >= 500;
}

export function mayRemove({ resources, complete }: Removals): boolean {
  return resources.length > 0 || !complete;
}

export function repeatNote(repeat: Repeat): string {
  const { group, delivered_by: deliveredBy, messages, doubles } = repeat;
  const other = JSON.stringify(deliveredBy);
  const start = `it is created with start: ${JSON.stringify(`group:${deliveredBy}`)}`;
  const effects = [
    messages > 0 &&
      `repeat up to ${plural(messages, 'message')} that group ${other} has delivered to the same target`,
    doubles && `share its target with group ${other}, so that each new message arrives twice`,
  ];
  const fix = doubles ? `${start} and you delete the push target of ${other}` : start;
  return `group ${JSON.stringify(group)} of ${subjectOf(repeat)} would ${effects.filter(Boolean).join(', and ')}, unless ${fix}`;
}

export function removalNotes(
  { resources, later, complete }: Removals,
  shownMax = RESOURCES_SHOWN_MAX,
): readonly string[] {
  const others = resources.slice(shownMax);
  const lost = others.reduce((sum, { messages }) => sum + messages, 0);
  const laterShown = later.slice(0, Math.max(shownMax - resources.length, 0));
  const laterOthers = later.length - laterShown.length;
  return [
    ...resources.slice(0, shownMax).map(removalNote),
    ...(others.length > 0
      ? [`${plural(others.length, 'other resource')} would lose about ${plural(lost, 'message')}`]
      : []),
    ...laterShown.map((one) => `${subjectOf(one)} ${LATER} ${causeOf(one)}`),
    ...(laterOthers > 0 ? [`${plural(laterOthers, 'other resource')} ${LATER}`] : []),
    ...(complete
      ? []
      : [
          'the count is incomplete: the change tightens limits of resources whose messages were not all counted, because you may not read them, reading them failed, or counting took too long',
        ]),
  ];
}

function subjectOf({ kind, name }: Pick<Removal, 'kind' | 'name'>): string {
  return `${kind.replace('_', ' ')} ${JSON.stringify(name)}`;
}

function causeOf({ settings }: Pick<Removal, 'settings'>): string {
  return `(${guideFieldNames(settings).join(', ')})`;
}

function removalNote(removal: Removal): string {
  const { messages, held, deleted_after: idle } = removal;
  const subject = subjectOf(removal);
  const cause = causeOf(removal);
  const fate = removal.dead_lettered ? 'dead-letter' : 'lose';
  const atOnce = messages - held;
  if (idle !== undefined) {
    const now = atOnce > 0 ? `, and would ${fate} about ${count(atOnce)} at once` : '';
    return `${subject} would be deleted with its ${plural(messages, 'message')} once it is idle for ${inWords(idle)}${now} ${cause}`;
  }
  const later =
    held > 0
      ? `; ${atOnce > 0 ? count(held) : 'all'} of them only once no group holds them and their segment has ended`
      : '';
  const releases = (removal.idle_groups ?? []).map(
    (group) =>
      `; group ${JSON.stringify(group.name)} stops holding messages once it is idle for ${inWords(group.inactive_after)}`,
  );
  return `${subject} would ${fate} about ${plural(messages, 'message')} ${cause}${later}${releases.join('')}`;
}

/** Takes a duration as the service writes it, with one unit. */
function inWords(duration: string): string {
  const word = UNIT_WORDS[duration.replace(/^\d+/, '')];
  return word ? plural(Number.parseInt(duration, 10), word) : duration;
}
