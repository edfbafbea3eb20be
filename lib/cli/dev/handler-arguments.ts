/** Parses the arguments of `varve dev`: which handlers run, and on which groups or queues. */
import { statSync } from 'node:fs';
import { UsageError } from '../../core/usage-error.ts';

export interface HandlerArguments {
  readonly file: string;
  readonly handler: string;
  readonly queue?: string;
  readonly stream: string | undefined;
  readonly group: string | undefined;
  /** `STREAM/GROUP` or `QUEUE`, instead of the three fields above. */
  readonly source?: string;
}

const PAIR = /^(.+?)(?:#([\w$]+))?=(.+)$/s;
const PAIR_FORM = 'FILE=STREAM/GROUP or FILE=QUEUE';

export function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true;
}

export function handlersOf(
  words: readonly string[],
  { handler, queue }: { readonly handler: string; readonly queue?: string },
): HandlerArguments[] {
  const [first = '', stream, group] = words;
  if (isFile(first) || !PAIR.test(first)) {
    if (words.length > 3) throw new UsageError(`write each of several handlers as ${PAIR_FORM}`);
    return [
      { file: existing(first), handler, stream, group, ...(queue !== undefined && { queue }) },
    ];
  }
  if (queue !== undefined)
    throw new UsageError(`write the queue as FILE=${queue}, without --queue`);
  const handlers = words.map((word) => {
    const [, file, exported = handler, source] = PAIR.exec(word) ?? [];
    if (file === undefined || source === undefined)
      throw new UsageError(`${word} must be written as ${PAIR_FORM}, like the first handler`);
    return { file: existing(file), handler: exported, source, stream: undefined, group: undefined };
  });
  const repeated = handlers.find(
    ({ source }, at) => handlers.findIndex((one) => one.source === source) < at,
  );
  if (repeated) throw new UsageError(`${repeated.source} can have only one handler`);
  return handlers;
}

function existing(file: string): string {
  if (isFile(file)) return file;
  throw new UsageError(
    `${file} is not a file; name the handler's JavaScript or TypeScript file first`,
  );
}
