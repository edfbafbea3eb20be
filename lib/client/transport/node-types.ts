/**
 * The parts of Node that the client uses where they exist. It declares them itself, because it must also compile and
 * bundle for browsers.
 */

interface Emitter<Events> {
  on<Name extends keyof Events>(event: Name, listener: (value: Events[Name]) => void): unknown;
}

export interface Socket {
  readonly connecting: boolean;
  destroy(): void;
}

export interface Agent extends Emitter<{ free: Socket }> {
  readonly freeSockets: Readonly<Record<string, readonly Socket[] | undefined>>;
}

export interface Incoming extends Emitter<{ data: Uint8Array; end: undefined; close: undefined }> {
  readonly socket: Socket;
  readonly statusCode?: number;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly destroyed: boolean;
  readonly readableEnded: boolean;
}

interface Outgoing
  extends Emitter<{
    response: Incoming;
    error: Error & { readonly code?: string };
    timeout: undefined;
    close: undefined;
  }> {
  readonly socket: Socket | null;
  end(body: Uint8Array | undefined): void;
  destroy(error?: Error): void;
}

export interface HttpModule {
  readonly Agent: new (options: {
    keepAlive: boolean;
    timeout: number;
    proxyEnv: unknown;
  }) => Agent;
  readonly globalAgent: { readonly options?: { readonly proxyEnv?: unknown } };
  request(url: URL, options: { method: string; headers: object; agent: Agent }): Outgoing;
}

interface Digest {
  update(data: Uint8Array | string): { digest(): Uint8Array };
}

export interface AsyncStorage<Value> {
  getStore(): Value | undefined;
  run<Result>(value: Value | undefined, work: () => Result): Result;
}

interface Modules {
  'node:async_hooks': { readonly AsyncLocalStorage: new <Value>() => AsyncStorage<Value> };
  'node:http': HttpModule;
  'node:https': HttpModule;
  'node:stream': { readonly Readable: { toWeb(stream: Incoming): unknown } };
  'node:diagnostics_channel': { hasSubscribers(name: string): boolean };
  'node:crypto': {
    createHash(algorithm: string): Digest;
    createHmac(algorithm: string, key: Uint8Array): Digest;
  };
}

export type LoadModule = <Name extends keyof Modules>(name: Name) => Modules[Name];

export interface NodeProcess {
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly versions?: { readonly node?: string };
  /** A bundler sees no import. */
  readonly getBuiltinModule?: LoadModule;
  exit(code: number): void;
}

/** Undefined in a browser. */
export function nodeProcess(): NodeProcess | undefined {
  return Reflect.get(globalThis, 'process') as NodeProcess | undefined;
}
