/**
 * A consumer group on a stream or super stream. `work` runs a handler per message, and `claims` yields batches (SPEC S,
 * SS6).
 */

import { type HandlerError, Push, type PushStatus } from '../push/push.ts';
import { type Position, writePosition } from '../read/position.ts';
import { ClientError } from '../shared/client-error.ts';
import type { Warning } from '../shared/options.ts';
import type { SchemaOptions } from '../shared/schema.ts';
import { streamPath, superStreamPath } from '../transport/transport.ts';
import {
  addErrorCounts,
  countErrors,
  type ErrorCounts,
  type ErrorOptions,
} from './count-errors.ts';
import { declarationOf } from './declaration.ts';
import { askGroup, type GroupPlace, ignored, parseText } from './group-request.ts';
import {
  type GroupDescription,
  type GroupEntry,
  type GroupSettings,
  type GroupUpdate,
  parseDescription,
  type WithFailureSetting,
  warnOfCallback,
} from './group-settings.ts';
import { type KeptBound, KeptMessages } from './kept.ts';
import { type Preview, previewChange } from './preview.ts';
import { Receiver } from './receiver.ts';
import { type ChangeOptions, type DeleteOptions, type ListOptions, Resource } from './resource.ts';
import { type Retried, type RetryNowOptions, retryWaiting } from './retry-waiting.ts';
import {
  checkedSelection,
  countOfRun,
  type KeySelector,
  type SearchControls,
} from './selection.ts';

export type GroupOptions = { readonly name: string } & (
  | { readonly stream: string }
  | { readonly superStream: string }
);

/** Settings, or a result of `describe` or `info`. */
type GroupDeclaration = WithFailureSetting<GroupSettings> | GroupEntry | GroupDescription;

type CreatedGroup = GroupEntry & { readonly dead_left_behind?: number };

/** A message that is in flight or did not succeed on first delivery. */
export interface Delivery {
  readonly offset: number;
  /** Set for super streams. */
  readonly partition?: number;
  readonly status: 'inflight' | 'ready' | 'deferred' | 'dead';
  readonly attempt: number;
  /** The reason for the latest failure. */
  readonly reason?: string;
  readonly error?: HandlerError;
  /** The latest failures, oldest first. */
  readonly history: readonly {
    readonly at: number;
    readonly reason: string;
    readonly error?: HandlerError;
  }[];
  /** When it can be delivered again, in epoch milliseconds. */
  readonly due?: number;
}

export interface DeadSelection extends KeySelector {
  readonly reason?: string;
  /** An `error_type` of {@link Group.errors}. */
  readonly errorType?: string;
  /** Not on a super stream. */
  readonly offsets?: readonly number[];
  /** From {@link Group.countDead}. Spares the messages that have died since. */
  readonly bound?: DeadBound;
}

export interface DeadBound {
  readonly dead_by: number;
  readonly kept: KeptBound;
}

// A union, so that the options of a retry fit too, although their `onProgress` has another type.
type DeadOptions = DeadSelection | (DeadSelection & SearchControls);

export type { ErrorCounts };

export interface GroupInfo extends GroupEntry, GroupDescription {
  readonly settings: GroupEntry['settings'];
  /** Set for plain streams. */
  readonly stream?: string;
  /** Set for super streams. */
  readonly super_stream?: string;
  /** Set for plain streams. */
  readonly committed?: number;
  /** The first offset that was never delivered. Set for plain streams. */
  readonly claimed?: number;
  /** The oldest unfinished message. Set for plain streams. */
  readonly oldest?: { readonly offset: number; readonly timestamp: number | null } | null;
  /** Set for a plain stream whose group has too many keys waiting. Under key order, it takes no new message. */
  readonly waiting_keys_full?: true;
  /** Set if the group's filter may not select what was meant. */
  readonly warnings?: readonly Warning[];
  /** Set if the group has a push target. */
  readonly push?: PushStatus;
  /** Set for super streams. */
  readonly partitions?: readonly ({ readonly partition: number; readonly stream: string } & Pick<
    GroupInfo,
    'committed' | 'claimed' | 'oldest' | 'waiting_keys_full'
  >)[];
}

export class Group<Payload = unknown> extends Receiver<Payload> {
  /** The function or URL that Varve calls with the messages, instead of workers. */
  readonly push: Push;
  /** The dead letters whose route led nowhere. `errors`, `redrive` and `discard` include them. */
  readonly kept: KeptMessages;
  readonly #context: GroupPlace;
  readonly #resource: Resource;

  constructor(tools: Omit<GroupPlace, 'path'>, options: GroupOptions & SchemaOptions) {
    const path = (...steps: readonly string[]) =>
      'stream' in options
        ? streamPath(options.stream, 'groups', options.name, ...steps)
        : superStreamPath(options.superStream, 'groups', options.name, ...steps);
    const isSuperStream = !('stream' in options);
    super({ ...tools, path, group: options.name, isSuperStream }, options.schema);
    this.#resource = new Resource(tools, path());
    this.#context = { ...tools, path };
    this.push = new Push(this.#resource.at('push'));
    this.kept = new KeptMessages(this.#resource, options.name);
  }

  /** Creates the group idempotently. Rejects with `settings_mismatch` if it exists with other settings. Also takes a description. */
  async declare(settings: GroupDeclaration = {}): Promise<void> {
    await this.create(settings);
  }

  /** Like {@link declare}, with the response. A new group at `group:NAME` does not get `dead_left_behind` messages. Also takes a description. */
  async create(settings: GroupDeclaration = {}): Promise<CreatedGroup> {
    warnOfCallback(settings, this.#context.warn);
    const fields = declarationOf('group', settings);
    const start = writePosition('start', fields['start'] as Position | undefined);
    return await this.#resource.call('PUT', { body: { ...fields, start } });
  }

  /** Changes only the given settings. */
  async update(
    settings: WithFailureSetting<GroupUpdate>,
    options?: ChangeOptions,
  ): Promise<GroupEntry> {
    warnOfCallback(settings, this.#context.warn);
    const entry = await this.#resource.change<GroupEntry>('PATCH', settings, options);
    this.terms = undefined;
    return entry;
  }

  /** Estimates the messages that `update` would remove, and changes nothing. */
  previewUpdate(settings: GroupUpdate): Promise<Preview> {
    return previewChange(this.#resource, settings);
  }

  delete(options?: DeleteOptions): Promise<void> {
    return this.#resource.delete(options);
  }

  /** The API's full description: {@link describe} plus positions. */
  info(): Promise<GroupInfo> {
    return this.#resource.call('GET');
  }

  async members(): Promise<GroupDescription['members']> {
    const { items } = await this.#resource
      .at('members')
      .call<{ items: GroupDescription['members'] }>('GET');
    return items;
  }

  describe(): Promise<GroupDescription> {
    return askGroup(this.#context, { method: 'GET' }, parseDescription);
  }

  /** Moves the group to any read position and invalidates open claims. A position outside the stream causes a warning that says how to undo the move. */
  async seek(from: Position): Promise<void> {
    const body = { from: writePosition('from', from) };
    await askGroup(this.#context, { method: 'POST', steps: ['seek'], body }, ignored);
  }

  /** Counts the dead and kept messages by error type, and with `keys` by key. */
  async errors(options?: Omit<ErrorOptions, 'group'>): Promise<ErrorCounts> {
    const own = await countErrors(this.#resource, options);
    if (options?.waiting) return own;
    const { groups: _, ...kept } = await this.kept.errors(options ?? {});
    return addErrorCounts(own, kept);
  }

  /** Ends the backoff or nack delay of waiting messages, each at most once: all, or the selected ones. They keep their attempts. */
  retry(options: RetryNowOptions = {}): Promise<Retried> {
    return retryWaiting(this.#resource, options);
  }

  /** Counts what {@link redrive} and {@link discard} would take. With the `bound`, they take no later death. */
  async countDead(
    which: DeadOptions = {},
  ): Promise<{ readonly count: number; readonly bound: DeadBound }> {
    const { count, deadBy = 0 } = await this.#takeDead('discard', which, true);
    const kept = which.bound?.kept ?? (await this.kept.bound().catch(ignoreForbidden)) ?? {};
    const letters = await this.kept
      .discard({ ...keptSelectionOf(which, count), bound: kept, dryRun: true })
      .catch(ignoreForbidden);
    return { count: count + (letters ?? 0), bound: { dead_by: deadBy, kept } };
  }

  /** Requeues dead and kept messages: all, or the selected ones. Returns the count, and warns of kept messages that stay. */
  async redrive(which: DeadOptions = {}): Promise<number> {
    const { count: dead } = await this.#takeDead('redrive', which);
    const { onProgress, ...selection } = keptSelectionOf(which, dead);
    const kept = await this.kept
      .redrive({ ...selection, onProgress: ({ redriven }) => onProgress(redriven) })
      .catch(ignoreForbidden);
    for (const { count, message } of kept?.skips ?? [])
      this.#resource.tools.warn?.(
        `${count} of the kept messages cannot return to the group, because ${message}; redrive them to a queue, or discard them`,
      );
    return dead + (kept?.redriven ?? 0);
  }

  /** Finishes dead and kept messages without delivering them. Selects like {@link redrive}, and returns the count. */
  async discard(which: DeadOptions = {}): Promise<number> {
    const { count: dead } = await this.#takeDead('discard', which);
    const kept = await this.kept.discard(keptSelectionOf(which, dead)).catch(ignoreForbidden);
    return dead + (kept ?? 0);
  }

  async #takeDead(
    action: 'redrive' | 'discard',
    which: DeadSelection & SearchControls,
    isDryRun?: true,
  ): Promise<{ readonly count: number; readonly deadBy: number | undefined }> {
    const { errorType, bound, onProgress: _, signal: __, ...others } = checkedSelection(which);
    const body = { error_type: errorType, ...(isDryRun && { dry_run: true }), ...others };
    let deadBy = bound?.dead_by;
    const send = (cursor: string | undefined) =>
      askGroup(
        this.#context,
        { method: 'POST', steps: [action], body: { dead_by: deadBy, ...body, cursor } },
        (bytes) => {
          const part = parseText(bytes);
          deadBy ??= part.dead_by;
          return { count: Number(part.redriven ?? part.discarded), cursor: part.cursor };
        },
      );
    return { count: await countOfRun(send, which), deadBy };
  }

  /** Sorted by partition, then offset. */
  async *deliveries(
    options: { readonly status?: Delivery['status'] } & Omit<ListOptions, 'prefix'> &
      KeySelector &
      Pick<SearchControls, 'onProgress'> = {},
  ): AsyncGenerator<Delivery, void, void> {
    const { onProgress, ...query } = checkedSelection(options);
    const cursorOf = ({ partition, offset }: Delivery) =>
      partition === undefined ? `${offset}` : `${partition}-${offset}`;
    yield* this.#resource.at('deliveries').list(query, cursorOf, onProgress);
  }
}

/** The part of a run that follows the `dead` messages of the group itself. */
function keptSelectionOf(which: DeadSelection & SearchControls, dead: number) {
  const { bound, onProgress, ...selection } = checkedSelection(which);
  return {
    ...selection,
    ...(bound && { bound: bound.kept }),
    onProgress: (count: number): void => onProgress?.(dead + count),
  };
}

/** Kept messages need `read`, which a caller that changes the group need not have (SPEC A20). */
function ignoreForbidden(error: unknown): undefined {
  if (!(error instanceof ClientError) || error.code !== 'forbidden') throw error;
}
