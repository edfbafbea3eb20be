/**
 * One function instance. Like Lambda's runtime client, it imports the bundle during init and posts a streamed response
 * through node:http. Events arrive over IPC, and each reply has the CPU time of all threads so far. It is JavaScript,
 * because Node compiles its type stripper in background threads.
 */

// An import of node:http would load `fetch`, and hide that cost from the bundle.
const { Agent, request } = process.getBuiltinModule('node:http');
const { pathToFileURL } = process.getBuiltinModule('node:url');
const [file, port, aheadMs] = process.argv.slice(2);
const agent = new Agent({ keepAlive: true, maxSockets: 1 });

// On a slow clock, one instance makes a stream busy on any machine.
const speed = Number(process.env.CLOCK_SPEED ?? 1);
if (Number(aheadMs) !== 0 || speed !== 1) {
  const { now } = Date;
  const startMs = now();
  Date.now = () => startMs + Math.floor((now() - startMs) * speed) + Number(aheadMs);
}

function cpuMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

globalThis.awslambda = {
  streamifyResponse: (streaming) => Object.assign(streaming, { streams: true }),
  HttpResponseStream: {
    from(stream, head) {
      stream.write(JSON.stringify(head));
      stream.write(new Uint8Array(8));
      return stream;
    },
  },
};

async function invoke(event, awsRequestId) {
  const endMs = Date.now() + 60_000;
  const context = { awsRequestId, getRemainingTimeInMillis: () => endMs - Date.now() };
  if (!handler.streams) return await handler(event, context);
  const stream = request({ host: '127.0.0.1', port, method: 'POST', agent });
  const accepted = new Promise((resolve) => {
    stream.on('response', (response) => response.on('end', resolve).resume());
  });
  await Promise.all([handler(event, stream, context), accepted]);
}

const nodeMs = cpuMs();
const loaded = await import(pathToFileURL(file));
const handler = loaded.handler ?? loaded.default.handler;
// Lambda's init ends with a request for the first event, so work that the bundle has started goes on.
await new Promise(setImmediate);

process.on('disconnect', () => process.exit());
process.on('message', async ({ id, event }) => {
  if (event) await invoke(event, `request-${id}`);
  process.send({ id, cpuMs: cpuMs() });
});
process.send({ id: 0, nodeMs, cpuMs: cpuMs() });
