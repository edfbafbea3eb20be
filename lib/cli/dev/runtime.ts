/** The child process of `varve dev`. Its first message is the handler's bundle, and each later one a call. */

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire, registerHooks } from 'node:module';
import { dirname } from 'node:path';
import process from 'node:process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import { rejectionOf } from '../../client/work/nack.ts';
import { loadEnvFiles } from './env-file.ts';

export interface Load {
  readonly file: string;
  /** The bundle, or empty to load the file itself. */
  readonly source: string;
  readonly handler: string;
  readonly envFiles: readonly string[];
  /** For each file, the files that esbuild found for its imports. Node does not know their aliases. */
  readonly imports: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

export interface Call {
  readonly event: unknown;
  readonly timeoutMs: number;
}

/** `result` is JSON. */
export type Reply =
  { readonly result: string } | { readonly error: string; readonly thrown?: Thrown };

/** As Lambda reports it. */
interface Thrown {
  readonly errorType: string | undefined;
  readonly errorMessage: string | undefined;
}

let handle: (
  event: unknown,
  context: object,
  callback: (error: unknown, result: unknown) => void,
) => unknown;

// Lambda has no `process.send`, and here a handler's message would pass for a reply.
const send = process.send?.bind(process);
Reflect.deleteProperty(process, 'send');

/** The bundle takes the file's place, so that relative paths and external packages resolve from there. */
async function load({ file, source, handler, envFiles, imports }: Load): Promise<void> {
  const { href } = pathToFileURL(file);
  loadEnvFiles(envFiles, process.env);
  Object.assign(globalThis, {
    require: createRequire(file),
    __filename: file,
    __dirname: dirname(file),
    // For `require.main === module`. Without `exports`, it does not make a file look like CommonJS.
    module: {},
    // For the `import.meta.resolve` of each bundled file, which passes its own URL.
    [Symbol.for('varve.resolve')]: import.meta.resolve,
  });
  const entry = source
    ? { format: 'module', source }
    : { format: 'commonjs', source: readFileSync(file, 'utf8') };
  registerHooks({
    resolve(specifier, context, next) {
      try {
        return next(specifier, context);
      } catch (error) {
        const { parentURL = '' } = context;
        const found =
          parentURL.startsWith('file:') && imports[fileURLToPath(parentURL)]?.[specifier];
        if (!found) throw error;
        return { url: pathToFileURL(found).href, shortCircuit: true };
      }
    },
    load: (url, context, next) =>
      url === href ? { ...entry, shortCircuit: true } : next(url, context),
  });
  const loaded = source ? await import(href) : createRequire(file)(file);
  const exported = { ...loaded.default, ...loaded };
  handle = exported[handler];
  if (typeof handle === 'function') return;
  const names = Object.keys(exported).filter((name) => typeof exported[name] === 'function');
  throw new Error(
    `${file} exports no function ${handler}; export it${names.length > 0 ? `, or pass --handler with one of: ${names.join(', ')}` : ''}`,
  );
}

function call({ event, timeoutMs }: Call): Promise<unknown> {
  const endMs = Date.now() + timeoutMs;
  const context = {
    awsRequestId: randomUUID(),
    functionName: 'varve-dev',
    functionVersion: '$LATEST',
    invokedFunctionArn: 'arn:aws:lambda:us-east-1:000000000000:function:varve-dev',
    memoryLimitInMB: '1024',
    getRemainingTimeInMillis: () => endMs - Date.now(),
  };
  return new Promise((resolve, reject) => {
    const returned = handle(event, context, (error, result) =>
      error ? reject(error) : resolve(result),
    );
    if (handle.length < 3 || returned instanceof Promise) resolve(returned);
  });
}

/** Without the stack frames of Node and of this file. */
function describe(error: unknown): string {
  const isOwn = (line: string) =>
    /^ +at .*(?:node:internal|<anonymous>\)|cli.dev.runtime\.)/.test(line) && !line.endsWith('{');
  return inspect(error)
    .split('\n')
    .filter((line) => !isOwn(line))
    .join('\n');
}

function thrownOf(error: unknown): Thrown {
  const { errorType, reason } = rejectionOf(error);
  return { errorType, errorMessage: reason };
}

process.on('message', (message: Load | Call) => {
  void ('source' in message ? load(message) : call(message))
    .then((result): Reply => ({ result: JSON.stringify(result) ?? 'null' }))
    .catch((error): Reply => ({ error: describe(error), thrown: thrownOf(error) }))
    .then((reply) => process.stdout.write('', () => send?.(reply)));
});
// Ctrl-C reaches this process too, and must not look like a crash.
process.on('SIGINT', () => {});
process.on('disconnect', () => process.exit());
