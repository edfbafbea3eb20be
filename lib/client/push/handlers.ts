/** Turns the function that `work` takes into a push target: a Lambda handler or a webhook (SPEC LR15, LR16). */

import { asFields } from '../../wire/fields.ts';
import { PUSH_BATCH_SIZE_MAX } from '../../wire/pushed-batch.ts';
import type { DeliveryTools } from '../publish/publish-delivery.ts';
import { isSmallFunction } from '../read/small-function.ts';
import { invalid } from '../shared/client-error.ts';
import { countingHops, HOPS_MAX_DEFAULT } from '../shared/hops.ts';
import { normalize, warnOnConsole } from '../shared/options.ts';
import { checkIncoming, requireSchema, type Schema } from '../shared/schema.ts';
import { lambdaGuard } from '../work/abandoned-work.ts';
import { BlockedQueue, isRepeatedFailure } from '../work/blocked-queue.ts';
import { HandlerTimeout } from '../work/handler-timeout.ts';
import { requireConcurrency } from '../work/slots.ts';
import { failureWarner, type Handler, rejectFailureSetting } from '../work/work.ts';
import { type NodeRequest, type NodeResponse, serveNode } from './node-webhook.ts';
import { decodeEvent, type PushedCall, type PushSource } from './pushed-call.ts';
import {
  type CallLimits,
  type PushHandlerOptions,
  type PushResult,
  workOffCall,
} from './pushed-work.ts';
import { HEADERS_NOT_SENT, RawMessage } from './raw-message.ts';
import {
  misconfigured,
  readWebhook,
  responseOf,
  signingKeysOf,
  type WebhookRequest,
  type WebhookSecret,
} from './webhook.ts';

/** Assignable to the `SQSHandler` of `@types/aws-lambda`. */
export type LambdaHandler = (
  event: unknown,
  context?: { getRemainingTimeInMillis?(): number },
) => Promise<PushResult>;

export interface LambdaHandlerOptions extends PushHandlerOptions {
  /** The messages that handlers may publish in a chain, 16 by default. A further publish fails the handled message terminally. A delay starts a new chain. */
  readonly maxHops?: number;
}

export interface WebhookOptions extends PushHandlerOptions {
  /** The target's `whsec_…` key, or several during a rotation. A missing or empty one is an error. */
  readonly secret: WebhookSecret;
}

export interface LazyWebhookOptions extends PushHandlerOptions {
  /** A function is called for each request, so a build does not need the key. */
  readonly secret: WebhookSecret | (() => WebhookSecret | Promise<WebhookSecret>);
}

// The type parameter keeps a function of only a `Request` assignable. Frameworks infer from the last signature.
export interface Webhook {
  /** For `node:http`, Express and Fastify. It sends the response. */
  <Given extends NodeRequest>(request: Given, response: NodeResponse): Promise<unknown>;
  (request: Request): Promise<Response>;
}

/** A function of 128 MB has room for the parsed event of such a call. */
const SMALL_FUNCTION_BATCH_SIZE_MAX = 250;

const BODY_USED =
  "the request's body was read before webhook(), which needs its bytes; add the route before express.json(), or turn off the route's body parser";
const NO_SECRET = "the secret function of webhook() must return the push target's whsec_… key";

function isWebRequest(request: unknown): request is Request {
  return typeof asFields(asFields(request)['headers'])['get'] === 'function';
}

function lacksHeaders({ messages }: PushedCall): boolean {
  return [...messages.keys()].some((one) => one instanceof RawMessage && one.wereHeadersRead);
}

type MessageSource = PushSource & Pick<DeliveryTools, 'retrying' | 'warn'>;

export class Handlers<Payload = unknown> {
  protected readonly schema: Schema | undefined;
  readonly #source: MessageSource;

  constructor(source: MessageSource, schema?: Schema) {
    this.schema = requireSchema(schema);
    this.#source = source;
  }

  /** A Lambda handler for pushed batches, which reports each message by itself. It sends no request. On Lambda, it may end a process whose handler ignores the timeout's signal. */
  handler(handler: Handler<Payload>, options: LambdaHandlerOptions = {}): LambdaHandler {
    const { retrying, warn = warnOnConsole } = this.#source;
    const { maxHops = HOPS_MAX_DEFAULT, ...settings } = normalize.handler(options);
    const run = this.#runner(countingHops(this.validating(handler, 'handler'), maxHops), settings);
    const maxBatchSize = isSmallFunction() ? SMALL_FUNCTION_BATCH_SIZE_MAX : PUSH_BATCH_SIZE_MAX;
    return async (event, context) => {
      const call = decodeEvent(event, this.#source);
      const result = await run(call, {
        remainingMs: context?.getRemainingTimeInMillis?.(),
        guard: lambdaGuard(retrying.timer, warn),
      });
      return call.mayGrow ? { ...result, maxBatchSize } : result;
    };
  }

  /** Also takes a function as `secret`. */
  webhook(handler: Handler<Payload>, options: LazyWebhookOptions): Webhook;
  /** Like {@link handler}, for a URL target. A request without a valid, recent signature gets 401. */
  webhook(handler: Handler<Payload>, options: WebhookOptions): Webhook;
  webhook(handler: Handler<Payload>, options: LazyWebhookOptions): Webhook {
    const { warn = warnOnConsole } = this.#source;
    const { secret, ...settings } = normalize.webhook(options);
    const source = typeof secret === 'function' ? secret : signingKeysOf(secret);
    const run = this.#runner(this.validating(handler, 'webhook'), settings);
    const answer = async (request: WebhookRequest): Promise<Response> => {
      if (request.bodyUsed) return misconfigured(BODY_USED, warn);
      let keys: readonly Uint8Array[];
      try {
        keys = typeof source === 'function' ? signingKeysOf(await source()) : source;
      } catch (error) {
        return misconfigured(NO_SECRET, warn, error);
      }
      const call = await readWebhook(request, keys, this.#source);
      if (!('messages' in call)) return call;
      try {
        const result = await run(call, { signal: request.signal });
        if (!lacksHeaders(call)) return responseOf(result, request);
      } catch (error) {
        // `onFailure` may read the headers too.
        if (!lacksHeaders(call)) throw error;
      }
      return misconfigured(HEADERS_NOT_SENT, warn);
    };
    const hook = async (request: Request | NodeRequest, response?: NodeResponse) =>
      await (isWebRequest(request)
        ? answer(request)
        : serveNode(request, response, { answer, warn }));
    return hook as Webhook;
  }

  /** Applies the schema to each message before the handler gets it. */
  protected validating(typed: Handler<Payload>, method: string): Handler {
    if (typeof typed !== 'function')
      throw invalid('handler', `the first argument of ${method}() must be a function`);
    const { schema } = this;
    const handler = typed as Handler;
    if (schema === undefined) return handler;
    return async (message, context) => {
      const nack = await checkIncoming(schema, message, this.#source);
      if (nack) throw nack;
      // A timeout during the validation has already failed the message.
      const { signal } = context;
      if (method !== 'work' || signal.reason instanceof HandlerTimeout) signal.throwIfAborted();
      return handler(message, context);
    };
  }

  #runner(
    handler: Handler,
    { concurrency = 1, onFailure = failureWarner(this.#source) }: PushHandlerOptions,
  ): (call: PushedCall, limits: CallLimits) => Promise<PushResult> {
    requireConcurrency(concurrency);
    rejectFailureSetting(onFailure);
    const { retrying, warn = warnOnConsole } = this.#source;
    const blockedQueue = new BlockedQueue(this.#source);
    const options = { concurrency, warn, timer: retrying.timer };
    return (call, limits) => {
      const isSingleActiveQueue = call.isSingleActive && call.group === undefined;
      return workOffCall(call, handler, {
        ...options,
        ...limits,
        onFailure(error, message) {
          if (isSingleActiveQueue && isRepeatedFailure(error, message))
            blockedQueue.reportToTarget(error, message);
          if (!lacksHeaders(call)) onFailure?.(error, message);
        },
      });
    };
  }
}
