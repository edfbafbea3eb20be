/** The state shared by the connections of a server, and by the commands of a connection. */
import type { Principal, ResourceGrant } from '../../core/access/permission.ts';
import { type ParsedName, parseStreamName, type StreamName } from '../../core/log/ids.ts';
import { authorize } from '../../services/access/authorize.ts';
import type { Elections } from '../../services/consumers/elections.ts';
import type { PendingOffsets } from '../../services/consumers/pending-offsets.ts';
import { streamNotFound } from '../../services/shared/log-error.ts';
import type { ListenerOptions } from '../sockets/listener.ts';
import type { Login } from '../sockets/login.ts';
import type { FieldReader, WriteFields } from './codec/frames.ts';
import { type Command, StreamError } from './codec/protocol.ts';
import type { Transport } from './transport.ts';

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface GatewayOptions extends ListenerOptions {
  readonly version: string;
  /** Accepted in addition to `/`. */
  readonly vhost?: string | undefined;
  /** The address that clients are told to connect to. */
  readonly advertised?: { readonly host: string; readonly port?: number | undefined } | undefined;
}

export interface Gateway extends GatewayOptions {
  readonly elections: Elections;
  readonly offsets: PendingOffsets;
  /** Each connection's `dropStream`. */
  readonly deletionListeners: Set<(stream: StreamName) => void>;
}

export interface ConnectionContext extends Gateway {
  readonly login: Login;
  readonly transport: Transport;
  readonly address: Address;
  /** Logs the error where that helps an operator, and returns it as the client gets it. */
  report(error: unknown, operation: Command): StreamError;
  /** Like `report`, for commands that a client may send with every message. */
  reportOnce(error: unknown, operation: Command): StreamError;
  /** Closes the connection. */
  fail(error: unknown, operation: Command): void;
  /** Ends the connection's publishers and subscriptions on the stream, and tells the client. */
  dropStream(stream: StreamName): void;
}

export interface Request {
  /** Positioned after the correlation id. */
  readonly fields: FieldReader;
  /** Sends the response with the code for success. */
  reply(write?: WriteFields): void;
}

/** A denial comes first, so that it reveals nothing. A hidden stream is missing. */
export function authorizedStream(
  principal: Principal,
  grant: ResourceGrant,
  text: string,
): StreamName {
  authorize(principal, grant, text);
  return existingName(text);
}

export function existingName(text: string): StreamName {
  const parsed = parseStreamName(text);
  if (parsed.kind === 'reject') throw streamNotFound(text.slice(0, 255));
  return parsed.name;
}

export function validName<Name extends string>(field: string, parsed: ParsedName<Name>): Name {
  if (parsed.kind === 'ok') return parsed.name;
  throw new StreamError('preconditionFailed', `${field}: ${parsed.reason}`);
}
