/** Replaces the API's advice in an error by commands and flags, and suggests similar names. */

import type { Client } from '../../client/connect.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { shellWord } from '../../core/quote.ts';
import { similar } from '../../core/similar-names.ts';
import { withoutHttpAdvice } from '../../reports/loading.ts';
import type { Context } from './context.ts';

type Kind = 'stream' | 'queue' | 'super stream';

/** One page of each list. */
const CANDIDATES_MAX = 1_000;

/** The resource's actual kind, if the request failed because it assumed another. */
export function actualKind(error: unknown): Kind | undefined {
  if (!(error instanceof ClientError) || error.sideEffects !== 'none') return undefined;
  const { actual_kind: kind } = error.details;
  return typeof kind === 'string' ? (kind.replace('_', ' ') as Kind) : undefined;
}

/** Any other failure is left to the command's own request. */
export function kindOf(client: Client, name: string): Promise<Kind> {
  return client
    .stream(name)
    .describe()
    .then(
      () => 'stream',
      (error) => {
        if (error.code === 'connection_failed') throw error;
        return actualKind(error) ?? 'stream';
      },
    );
}

/** Makes a suggested command reach the same service as this one, and repeats no credentials. */
export function serviceFlags({ options, address }: Context): readonly string[] {
  return [
    ...(options.url ? ['--url', address.url] : []),
    ...(options.sign ? ['--sign', options.sign] : []),
  ];
}

export interface Invocation {
  readonly context: Context;
  /** Such as `['streams', 'create']`. */
  readonly path: readonly string[];
  readonly args: readonly string[];
  readonly flags: readonly string[];
}

export async function advise(error: ClientError, invocation: Invocation): Promise<string> {
  const { path, args, flags } = invocation;
  const problem = withoutHttpAdvice(error);
  const kind = actualKind(error);
  if (kind && error.code !== 'name_taken') return `${problem}; ${commandFor(kind, invocation)}`;
  if (error.code === 'settings_mismatch' && error.details['hint'])
    return `${problem.replace(/ (\d+)M, not (?=\d+D$)/, (_, months) => ` ${months * 30}D, not `)}; change it with "varve ${path[0]} update ${args.map(shellWord).join(' ')}"`;
  if (error.code === 'push_not_found' && error.details['hint'])
    return `${problem}; set one with "varve push set"`;
  if (error.code.endsWith('_not_found')) return problem + (await alternatives(error, invocation));
  const flag = `--${String(error.details['field']).replaceAll('_', '-')}`;
  return flags.includes(flag) && !problem.includes(flag)
    ? `${flag}: ${problem.replace(`${error.details['field']}: `, '')}`
    : problem;
}

function commandFor(kind: Kind, { path, args }: Invocation): string {
  const name = shellWord(args[0]);
  if (kind === 'queue' && /^(?:read|tail)$/.test(path.join()))
    return `show its messages with "varve queues get ${name}"`;
  if (kind === 'queue' && path.join() === 'trace')
    return `list its waiting messages with "varve queues get ${name} --max 10", and --key KEY or --from-offset 0; "varve queues dead ${name}" lists its dead ones`;
  if (kind === 'stream' && path.join(' ') === 'queues get') return `use "varve read ${name}"`;
  return `see "varve ${kind.replace(' ', '-')}s --help"`;
}

async function alternatives(
  { code, details }: ClientError,
  { context: { client }, path }: Invocation,
): Promise<string> {
  const noun = code.replace(/_not_found$/, '');
  const name = details[noun];
  const page = { limit: CANDIDATES_MAX };
  const parent = details['super_stream']
    ? client.superStream(`${details['super_stream']}`)
    : client.stream(`${details['stream'] ?? '-'}`);
  const isPublish = path[0] === 'publish';
  const lists: Record<string, () => AsyncIterable<{ name: string }>[]> = {
    stream: () => [client.streams(page), client.queues(page), client.superStreams(page)],
    queue: () => [client.queues(page)],
    super_stream: () => [client.superStreams(page)],
    exchange: () => [client.exchanges(page)],
    group: () => [parent.groups(page)],
  };
  if (typeof name !== 'string' || !lists[noun]) return '';
  const isExchange = () =>
    client
      .exchange(name)
      .describe()
      .then(Boolean, () => false);
  if (isPublish && noun === 'stream' && (await isExchange()))
    return '; for the exchange of that name, add --exchange';
  const close = similar(name, await namesIn(lists[noun]()));
  const guess =
    close.length > 0
      ? ` (did you mean ${close.map((one) => JSON.stringify(one)).join(' or ')}?)`
      : '';
  if (isPublish && noun === 'stream') return `${guess}; to create it, add --create`;
  const group = `varve ${noun.replace('_', '-')}s`;
  return guess || `; see "${group} list"${path[1] === 'delete' ? '' : ` or "${group} create"`}`;
}

async function namesIn(lists: readonly AsyncIterable<{ name: string }>[]): Promise<string[]> {
  const names: string[] = [];
  try {
    for (const list of lists) for await (const { name } of list) names.push(name);
  } catch {
    // The original error matters more than a suggestion.
  }
  return names;
}
