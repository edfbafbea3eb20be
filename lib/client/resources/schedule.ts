/** Named messages that are published once or repeatedly. */

import type { OutgoingDelay } from '../publish/outgoing-delay.ts';
import { type OutgoingMessage, prepareMessage } from '../publish/outgoing-message.ts';
import type { DeliveryTools } from '../publish/publish-delivery.ts';
import { encodeLine } from '../read/message-lines.ts';
import { ClientError, invalid } from '../shared/client-error.ts';
import type { Duration } from '../shared/duration.ts';
import { outsideChain } from '../shared/hops.ts';
import type { JsonMembers } from '../shared/message.ts';
import { apiFields } from '../shared/options.ts';
import { checkOutgoing, type Schema } from '../shared/schema.ts';
import { jsonText } from '../transport/json-request.ts';
import { declarationOf, isDescription } from './declaration.ts';
import type { DelayedTarget } from './delayed.ts';
import { parseWithMessage } from './exact-json.ts';
import { type DeleteOptions, Resource } from './resource.ts';

/** Set one destination, and one of `at`, `delay`, `every` and `cron`. */
export interface ScheduleDeclaration<Input = unknown> extends DelayedTarget {
  readonly message: OutgoingMessage<Input>;
  /** Epoch milliseconds, RFC 3339 or a Date. */
  readonly at?: OutgoingDelay['deliverAt'];
  /** Once, after this long by the server's clock. Setting it again restarts the delay. */
  readonly delay?: Duration;
  readonly every?: Duration;
  readonly cron?: string;
  /** The IANA time zone of `cron`, UTC by default. */
  readonly timezone?: string;
  /** If omitted, an existing schedule stays paused or active. */
  readonly paused?: boolean;
}

export interface ScheduleEntry extends Omit<ScheduleDeclaration, 'message' | 'delay'> {
  readonly name: string;
  readonly every?: string | number;
  readonly at?: number;
  readonly paused: boolean;
  readonly state: 'active' | 'paused' | 'finished' | 'destination_missing' | 'failing';
  readonly error?: string;
  /** Up to five coming times. */
  readonly next: readonly number[];
  readonly last: {
    readonly due: number;
    readonly ran_at: number;
    readonly outcome: 'published' | 'unroutable' | 'destination_missing' | 'expired';
    readonly missed: number;
  } | null;
  readonly missed: number;
}

export interface ScheduleDescription extends ScheduleEntry {
  readonly message: JsonMembers;
}

const STATES_WITH_TIMES: readonly string[] = ['active', 'destination_missing', 'failing'];
const STATES_WITHOUT_TIMES: readonly string[] = ['paused', 'finished'];

/** A caller may change `paused` beside a described `state`. The coming times show which of the two was changed. */
function rejectChangedState({ state, paused, next }: ScheduleEntry): void {
  const described = next?.length > 0 ? STATES_WITH_TIMES : STATES_WITHOUT_TIMES;
  if (described.includes(state) || state === (paused ? 'paused' : 'active')) return;
  throw invalid(
    'state',
    `state ${JSON.stringify(state)} contradicts paused: ${paused}; state is only reported, so set paused to true or false instead`,
  );
}

/** The stream or queue whose `schedule()` was called. */
interface Destination {
  readonly field: 'stream' | 'queue';
  readonly name: string;
  readonly schema: Schema | undefined;
}

export function scheduleOf<Input>(
  tools: DeliveryTools,
  name: string,
  destination: Destination,
): Schedule<Input> {
  return new Schedule(new Resource(tools, '/v1').at('schedules', name), destination);
}

/** The server refuses a second destination of another kind. */
function addressed<Settings extends DelayedTarget>(
  settings: Settings,
  { field, name }: Destination,
): Settings {
  if ((settings[field] ?? name) === name) return { ...settings, [field]: name };
  throw invalid(field, `this schedule publishes to the ${field} ${name}; remove ${field}`);
}

const DESTINATION_FIELDS = ['stream', 'queue', 'exchange'] as const;

function requireDestination(stored: ScheduleEntry, { field, name }: Destination): void {
  if (stored[field] === name) return;
  const kind = DESTINATION_FIELDS.find((one) => stored[one] !== undefined) ?? field;
  throw invalid(
    'name',
    `the schedule ${stored.name} publishes to the ${kind} ${stored[kind]}, not to the ${field} ${name}; all schedules share their names, so use another name, or schedule() of the client`,
  );
}

/** A caller that may only publish can still set and delete schedules. */
function isMissingOrHidden(error: unknown): boolean {
  return (
    error instanceof ClientError && (error.code === 'schedule_not_found' || error.status === 403)
  );
}

export class Schedule<Input = unknown> {
  readonly #resource: Resource;
  readonly #destination: Destination | undefined;

  constructor(resource: Resource, destination?: Destination) {
    this.#resource = resource;
    this.#destination = destination;
  }

  /** Creates or replaces the schedule. Safe to repeat. Also takes a description. */
  set(declaration: ScheduleDeclaration<Input> | ScheduleDescription): Promise<ScheduleDescription>;
  async set({
    message,
    ...given
  }: ScheduleDeclaration | ScheduleDescription): Promise<ScheduleDescription> {
    const destination = this.#destination;
    const settings = destination ? addressed(given, destination) : given;
    if (isDescription('schedule', settings)) rejectChangedState(settings as ScheduleEntry);
    if (!message)
      throw invalid('message', "message is required, such as { json: { job: 'report' } }");
    const { warn } = this.#resource.tools;
    const entry = outsideChain(() => prepareMessage(message as OutgoingMessage));
    const line = encodeLine(entry);
    const fields = jsonText(apiFields(declarationOf('schedule', settings))).slice(1, -1);
    // Joined as text, so that numbers in the headers keep their digits.
    const body = `{${fields && `${fields},`}"message":${new TextDecoder().decode(line).trim()}}`;
    if (destination?.schema)
      await checkOutgoing(
        destination.schema,
        { message: message as OutgoingMessage, record: entry.record },
        warn,
      );
    return await this.#ifOwn(() => this.#resource.call('PUT', { body, decode: parseWithMessage }));
  }

  async describe(): Promise<ScheduleDescription> {
    const stored = await this.#resource.call<ScheduleDescription>('GET', {
      decode: parseWithMessage,
    });
    if (this.#destination) requireDestination(stored, this.#destination);
    return stored;
  }

  pause(): Promise<ScheduleEntry> {
    return this.#ifOwn(() => this.#resource.call('PATCH', { body: { paused: true } }));
  }

  resume(): Promise<ScheduleEntry> {
    return this.#ifOwn(() => this.#resource.call('PATCH', { body: { paused: false } }));
  }

  delete(options?: DeleteOptions): Promise<void> {
    return this.#ifOwn(() => this.#resource.delete(options));
  }

  /** Refuses to change the schedule of another destination. */
  async #ifOwn<Result>(change: () => Promise<Result>): Promise<Result> {
    if (this.#destination)
      await this.describe().catch((error: unknown) => {
        if (!isMissingOrHidden(error)) throw error;
      });
    return await change();
  }
}
