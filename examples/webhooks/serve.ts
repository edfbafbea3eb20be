/** Runs the handler behind a URL on this machine, and makes that URL the queue's target. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { send } from './send.ts';
import { TARGET_SETTINGS, webhooks } from './webhooks.ts';

/** Signs Varve's calls to this process. Customers never see it. */
const secret = `whsec_${randomBytes(32).toString('base64')}`;

// `varve queues errors` reports the failures, so they are not also logged.
const server = createServer(webhooks.webhook(send, { secret, onFailure() {} }));
await once(server.listen(0, '127.0.0.1'), 'listening');

const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
await webhooks.push.set({ url, format: 'batch', secrets: [secret], ...TARGET_SETTINGS });
console.log(`the queue webhooks is pushed to ${url}`);
