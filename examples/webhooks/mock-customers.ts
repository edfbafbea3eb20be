/**
 * The endpoints of all customers. `POST /NAME` takes a webhook, and the start of the name decides the response.
 * `PUT /NAME` repairs that customer, and `GET /NAME` reports what it has received.
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { Webhook } from 'standardwebhooks';
import { endpointOf, MOCK_URL } from './customers.ts';

const SLOW_MS = 8_000;

interface Customer {
  isRepaired: boolean;
  calls: number;
  accepted: number;
  /** The different values of `webhook-id`. */
  readonly ids: Set<string>;
}

const customers = new Map<string, Customer>();

function customerOf(name: string): Customer {
  const customer = customers.get(name) ?? {
    isRepaired: false,
    calls: 0,
    accepted: 0,
    ids: new Set(),
  };
  customers.set(name, customer);
  return customer;
}

async function isSigned(name: string, request: IncomingMessage): Promise<boolean> {
  const headers = request.headers as Record<string, string>;
  try {
    new Webhook(endpointOf(name).secret).verify(await text(request), headers);
    return true;
  } catch {
    return false;
  }
}

async function receive(name: string, request: IncomingMessage, response: ServerResponse) {
  const customer = customerOf(name);
  customer.calls++;
  if (!(await isSigned(name, request))) return response.writeHead(401).end();
  customer.ids.add(String(request.headers['webhook-id']));

  const fault = customer.isRepaired ? undefined : name.split('-')[0];
  if (fault === 'down') return response.writeHead(500).end();
  if (fault === 'limited') return response.writeHead(429, { 'retry-after': '3600' }).end();
  if (fault === 'moved') return response.writeHead(307, { location: '/elsewhere' }).end();
  if (fault === 'hanging') return response;
  if (fault === 'slow') await setTimeout(SLOW_MS);
  customer.accepted++;
  return response.writeHead(204).end();
}

const server = createServer((request, response) => {
  const name = decodeURIComponent(request.url?.slice(1) ?? '');
  if (request.method === 'POST') return void receive(name, request, response);
  const customer = customerOf(name);
  if (request.method === 'PUT') customer.isRepaired = true;
  const { calls, ids, accepted } = customer;
  response.end(`${JSON.stringify({ calls, events: ids.size, accepted })}\n`);
});
server.listen(Number(new URL(MOCK_URL).port), '127.0.0.1', () =>
  console.log(`the customers listen at ${MOCK_URL}`),
);
