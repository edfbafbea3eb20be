/** Each response schema must be assignable to the client's type. `tsc` checks this file in `npm run check:static`. */
import { expectTypeOf, test } from 'vitest';
import type * as z from 'zod';
import type * as Client from '../../lib/client/connect.ts';
import type { consumer } from '../../lib/protocols/http/consumers/consumers.routes.ts';
import type * as Delayed from '../../lib/protocols/http/delayed/delayed.schemas.ts';
import type * as Exchanges from '../../lib/protocols/http/exchanges/exchange.schemas.ts';
import type * as Deliveries from '../../lib/protocols/http/groups/claim.schemas.ts';
import type * as Groups from '../../lib/protocols/http/groups/group.schemas.ts';
import type * as Retries from '../../lib/protocols/http/groups/retry.schemas.ts';
import type * as SuperGroups from '../../lib/protocols/http/groups/super-group.schemas.ts';
import type { importResult } from '../../lib/protocols/http/policies/definitions.routes.ts';
import type { policy } from '../../lib/protocols/http/policies/policies.routes.ts';
import type * as Push from '../../lib/protocols/http/push/push.schemas.ts';
import type * as Queues from '../../lib/protocols/http/queues/queue.schemas.ts';
import type * as Removals from '../../lib/protocols/http/removals/removal.schemas.ts';
import type * as Schedules from '../../lib/protocols/http/schedules/schedule.schemas.ts';
import type * as Segments from '../../lib/protocols/http/segments/segment.schemas.ts';
import type * as Streams from '../../lib/protocols/http/streams/stream.schemas.ts';
import type * as SuperStreams from '../../lib/protocols/http/super-streams/super-stream.schemas.ts';
import type { disk } from '../../lib/protocols/http/system/system.routes.ts';

/**
 * A value as `JSON.parse` returns it: a field is absent, never undefined. A field whose schema is built from a table of
 * settings has no static type, and so fits any.
 */
type Parsed<Value> = unknown extends Value
  ? never
  : Value extends object
    ? ParsedFields<Value>
    : Value;

type ParsedFields<Value> = keyof Value extends never
  ? never
  : { [Key in keyof Value]: Parsed<Exclude<Value[Key], undefined>> };

type Response<Make extends () => z.ZodType> = Parsed<z.output<ReturnType<Make>>>;

/** Compiles only if the response is assignable to the type. Unlike `toExtend`, its error names the field. */
type Fits<Actual extends Type, Type> = Actual;

type Item<List extends () => z.ZodType<{ items: unknown[] }>> = Parsed<
  z.output<ReturnType<List>>['items'][number]
>;

type Element<Listing extends AsyncIterable<unknown>> =
  Listing extends AsyncIterable<infer Value> ? Value : never;

type Result<Method extends (...parameters: never[]) => unknown> = Awaited<ReturnType<Method>>;

type Responses = [
  Fits<Response<typeof Streams.streamDescription>, Client.StreamInfo>,
  Fits<Response<typeof Streams.streamEntry>, Element<Result<Client.Client['streams']>>>,
  Fits<Response<typeof Segments.segment>, Client.SegmentInfo>,
  Fits<Response<typeof Segments.retentionState>, Client.RetentionState>,
  Fits<Response<typeof consumer>, Client.ConsumerInfo>,
  Fits<Response<typeof Queues.queueDescription>, Client.QueueInfo>,
  Fits<Response<typeof Queues.queueEntry>, Element<Result<Client.Client['queues']>>>,
  Fits<Response<typeof Queues.redriveResult>, Client.Redriven>,
  Fits<Response<typeof Groups.groupDescription>, Client.GroupInfo>,
  Fits<Response<typeof SuperGroups.superGroupDescription>, Client.GroupDescription>,
  Fits<Response<typeof Deliveries.delivery>, Client.Delivery>,
  Fits<Response<typeof Deliveries.errorCounts>, Client.ErrorCounts>,
  Fits<Response<typeof Retries.retryResult>, Client.Retried>,
  Fits<Response<typeof Push.pushTarget>, Client.PushInfo>,
  Fits<Response<typeof Push.pushStatus>, Client.PushStatus>,
  Fits<Response<typeof Push.handlerError>, Client.HandlerError>,
  Fits<Response<typeof Exchanges.exchange>, Client.ExchangeInfo>,
  Fits<Response<typeof Exchanges.binding>, Client.Binding>,
  Fits<Response<typeof SuperStreams.superStreamDescription>, Client.SuperStreamInfo>,
  Fits<Item<typeof SuperStreams.superStreamList>, Element<Result<Client.Client['superStreams']>>>,
  Fits<Response<typeof SuperStreams.partitionRoute>, Result<Client.SuperStream['partitionOf']>>,
  Fits<Response<typeof Delayed.delayedEntry>, Client.DelayedEntry>,
  Fits<Response<typeof Schedules.scheduleEntry>, Client.ScheduleEntry>,
  // Only the response to a pause lacks the message, and the client returns that as an entry.
  Fits<Response<typeof Schedules.scheduleDescription>, Partial<Client.ScheduleDescription>>,
  Fits<Response<typeof policy>, Client.PolicyEntry>,
  Fits<Response<typeof importResult>, Client.ImportResult>,
  Fits<Response<typeof Removals.preview>, Client.Preview>,
  Fits<Response<typeof Removals.removals>, Client.Removals>,
  Fits<Response<typeof disk>, Client.DiskState>,
];

test('the client’s types accept the responses of the API', () => {
  // A response without any static type would fit too, and check nothing.
  type Unchecked = {
    [At in keyof Responses]: [Responses[At]] extends [never] ? At : never;
  }[number];
  expectTypeOf<Unchecked>().toBeNever();
});
