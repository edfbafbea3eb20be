/** The state shared by the connections of a server, by the channels of a connection, and by the parts of a channel. */

import type { Components } from '../../services/components.ts';
import type * as subscriptions from '../../services/subscriptions/consumer.ts';
import type { Presence } from '../../services/subscriptions/presence.ts';
import type { Dispatchers } from '../../services/subscriptions/queue-dispatcher.ts';
import type { InputBudget } from '../sockets/input-budget.ts';
import type { UploadTurns } from '../sockets/upload-turns.ts';
import type { Content } from './codec/frames.ts';
import type { MethodName, OutgoingMethod } from './codec/methods.ts';
import type { Identity, IdentityDependencies } from './identity.ts';
import type { IgnoredProperties } from './ignored-properties.ts';
import type { OutgoingMessage } from './message-mapping.ts';
import type { PendingPublishes } from './pending-publishes.ts';
import type { Transport } from './transport.ts';

export type Consumer = subscriptions.Consumer<OutgoingMessage>;
export type Delivery = subscriptions.Delivery<OutgoingMessage>;

export interface GatewayDependencies extends IdentityDependencies {
  readonly components: Components;
  readonly presence: Presence;
  readonly inputBudget: InputBudget;
  readonly version: string;
  /** Accepted in addition to `/`. */
  readonly vhost?: string | undefined;
  /** For messages to queues. The default is the limit of every other publish. */
  readonly bodyBytesMax?: number | undefined;
  /** Yields to the event loop. */
  takeTurn(): Promise<void>;
}

export interface Gateway extends GatewayDependencies {
  readonly dispatchers: Dispatchers<OutgoingMessage>;
  readonly uploads: UploadTurns;
  readonly ignoredProperties: IgnoredProperties;
  readonly pendingPublishes: PendingPublishes;
}

export interface ConnectionContext extends Gateway {
  readonly connectionId: string;
  readonly identity: Identity;
  readonly transport: Transport;
  readonly client: {
    /** The client understands a basic.cancel from the server. */
    acceptsCancel: boolean;
    /** The client understands connection.blocked. */
    acceptsBlocked: boolean;
    consumers: number;
    /** Serializes basic.get across channels, which bounds its unsent output. */
    lastGet: Promise<unknown>;
  };
}

export interface ChannelContext extends ConnectionContext {
  send(method: OutgoingMethod, content?: Content): void;
  /** Resolves when the responses to all received commands are sent. */
  responsesSent(): Promise<void>;
  /** Closes the channel or the connection, depending on the error. */
  fail(error: unknown, cause?: MethodName): void;
}
