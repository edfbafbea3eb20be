/** Named messages that are published once or repeatedly. */
import { invalid } from './client-error.ts';
import type { DelayedTarget } from './delayed.ts';
import type { Duration } from './duration.ts';
import type { JsonMembers } from './message.ts';
import { encodeLine } from './message-lines.ts';
import { apiFields, reportWarning } from './options.ts';
import { type OutgoingDelay, writeDelay } from './outgoing-delay.ts';
import { encodeMessage, type OutgoingMessage } from './outgoing-message.ts';
import type { DeleteOptions, Resource } from './resource.ts';

/** Set one destination, and one of `at`, `every` and `cron`. */
export interface ScheduleDeclaration extends DelayedTarget {
  readonly message: OutgoingMessage;
  /** Epoch milliseconds, RFC 3339 or a Date. */
  readonly at?: OutgoingDelay['deliverAt'];
  readonly every?: Duration;
  readonly cron?: string;
  /** The IANA time zone of `cron`, UTC by default. */
  readonly timezone?: string;
  readonly paused?: boolean;
}

export interface ScheduleEntry extends Omit<ScheduleDeclaration, 'message'> {
  readonly name: string;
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

export class Schedule {
  readonly #resource: Resource;

  constructor(resource: Resource) {
    this.#resource = resource;
  }

  /** Creates or replaces the schedule. Safe to repeat. */
  async set({ message, ...settings }: ScheduleDeclaration): Promise<ScheduleDescription> {
    if (!message)
      throw invalid('message', "message is required, such as { json: { job: 'report' } }");
    const line = encodeLine({
      record: encodeMessage(message),
      id: message.publishingId,
      delay: writeDelay(message),
    });
    const body = { ...apiFields(settings), message: JSON.parse(new TextDecoder().decode(line)) };
    return this.#reported(await this.#resource.call('PUT', { body }));
  }

  describe(): Promise<ScheduleDescription> {
    return this.#resource.call('GET');
  }

  pause(): Promise<ScheduleEntry> {
    return this.#resource.call('PATCH', { body: { paused: true } });
  }

  async resume(): Promise<ScheduleEntry> {
    return this.#reported(await this.#resource.call('PATCH', { body: { paused: false } }));
  }

  delete(options?: DeleteOptions): Promise<void> {
    return this.#resource.delete(options);
  }

  #reported<Result>(result: Result): Result {
    for (const code of ['schedule_expired', 'schedule_finished'])
      reportWarning(result, code, this.#resource.tools.warn);
    return result;
  }
}
