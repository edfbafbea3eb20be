/** The command keys and response codes of RabbitMQ's stream protocol, and the error that carries a code (SPEC RS1). */
import { LogError } from '../../../services/shared/log-error.ts';
import { ERROR_CODES } from '../../../wire/error-codes.ts';

export const KEY = {
  declarePublisher: 1,
  publish: 2,
  publishConfirm: 3,
  publishError: 4,
  queryPublisherSequence: 5,
  deletePublisher: 6,
  subscribe: 7,
  deliver: 8,
  credit: 9,
  storeOffset: 10,
  queryOffset: 11,
  unsubscribe: 12,
  create: 13,
  delete: 14,
  metadata: 15,
  metadataUpdate: 16,
  peerProperties: 17,
  saslHandshake: 18,
  saslAuthenticate: 19,
  tune: 20,
  open: 21,
  close: 22,
  heartbeat: 23,
  route: 24,
  partitions: 25,
  consumerUpdate: 26,
  exchangeCommandVersions: 27,
  streamStats: 28,
  createSuperStream: 29,
  deleteSuperStream: 30,
  resolveOffsetSpec: 31,
} as const;

export type Command = keyof typeof KEY;

/** Set in the key of a response. */
export const RESPONSE = 0x8000;

export const COMMANDS = new Map<number, Command>(
  (Object.keys(KEY) as Command[]).map((command) => [KEY[command], command]),
);

export function highestVersion(key: number): number {
  return key === KEY.publish || key === KEY.deliver ? 2 : 1;
}

export const CODE = {
  ok: 1,
  noStream: 2,
  subscriptionExists: 3,
  noSubscription: 4,
  streamExists: 5,
  notAvailable: 6,
  unknownMechanism: 7,
  loginFailed: 8,
  malformedLogin: 9,
  noVhost: 12,
  unknownFrame: 13,
  frameTooLarge: 14,
  internal: 15,
  accessRefused: 16,
  preconditionFailed: 17,
  noPublisher: 18,
  noOffset: 19,
  mechanismChanged: 20,
  userChanged: 21,
} as const;

export class StreamError extends Error {
  override readonly name = 'StreamError';
  readonly code: number;

  constructor(code: keyof typeof CODE, message: string) {
    super(message);
    this.code = CODE[code];
  }
}

/** Undefined if the server or its store caused the error. */
export function clientError(error: unknown): StreamError | undefined {
  if (error instanceof StreamError) return error;
  if (!(error instanceof LogError)) return undefined;
  const { status } = ERROR_CODES[error.code];
  if (status === 401 || status === 403) return new StreamError('accessRefused', error.message);
  if (status === 404 || error.code === 'stream_recreated')
    return new StreamError('noStream', error.message);
  return status < 500 ? new StreamError('preconditionFailed', error.message) : undefined;
}
