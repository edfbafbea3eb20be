/** The common interface of the servers under comparison. */

/** Senders that each wait for a response before they send again. */
export interface Lanes {
  readonly senders: readonly (() => Promise<unknown>)[];
  /** The number of messages in one send. */
  readonly messages: number;
  close(): Promise<void> | void;
}

export interface Following {
  stop(): Promise<void> | void;
}

export interface Contender {
  readonly name: string;
  /** What an acknowledgement guarantees. Only contenders that sync before it are comparable. */
  readonly durability: string;
  readonly pid: number;
  readonly port?: number;
  /** `lanes` messages of {@link SMALL_BYTES} in flight at any time. */
  singles(lanes: number): Promise<Lanes>;
  /** The same through a client library that combines concurrent calls. */
  clientSingles?(lanes: number): Promise<Lanes>;
  /** The formats for sending and reading batches. Empty if the contender skips those rows. */
  readonly batchForms: readonly string[];
  batches(form: string, lanes: number): Promise<Lanes>;
  readonly readForms: readonly string[];
  /** Reads the first `count` messages of the batches; throws when one is missing or out of order. */
  read(form: string, count: number): Promise<void>;
  /** Calls `heard` once per follower for every message published from now on. */
  follow(followers: number, heard: (body: string) => void): Promise<Following>;
  /** Publishes to the stream that the followers read. */
  publisher(): Promise<{ send(body: Buffer): Promise<unknown>; close(): Promise<void> | void }>;
  end(): Promise<void>;
}

/** A contender is not installed or did not finish a row. The report says so in place of a figure. */
export class Missing extends Error {
  override readonly name = 'Missing';
}
