/** Helpers for super stream tests. */
import type { Answer, Api } from '../api.ts';
import { told } from '../publish/publish-steps.ts';

type Told = Promise<Record<string, unknown>>;

export function superStreamPath(name: string): string {
  return `/v1/super-streams/${encodeURIComponent(name)}`;
}

export async function declareSuper(api: Api, name: string, body?: object): Told {
  return told(await api.call(`PUT ${superStreamPath(name)}`, { ...(body && { body }) }));
}

/** Publishes messages or an envelope, `{messages, …options}`. */
export function sendSuper(api: Api, name: string, sent: object): Promise<Answer> {
  const body = Array.isArray(sent) ? { messages: sent } : sent;
  return api.call(`POST ${superStreamPath(name)}/messages`, { body });
}

/** One message for each key, with the key as its text. */
export function keyed(...keys: readonly string[]) {
  return keys.map((key) => ({ text: key, key }));
}

interface Outcome {
  readonly partition: number;
  readonly outcome: string;
  readonly stored: number;
  readonly duplicates: number;
}

/** By partition: `[number, outcome, stored, duplicates]`. */
export function outcomesIn(answer: Answer) {
  const { partitions }: { partitions?: readonly Outcome[] } = answer.json();
  if (partitions === undefined) throw new Error(`no outcomes: ${answer.text}`);
  return partitions.map(({ partition, outcome, stored, duplicates }) => {
    return [partition, outcome, stored, duplicates];
  });
}

/** The names of the streams with this prefix. */
export async function streamsFrom(api: Api, prefix: string): Promise<readonly string[]> {
  const answer = await api.call(`GET /v1/streams?limit=1000&prefix=${encodeURIComponent(prefix)}`);
  const { items }: { items?: readonly { readonly name: string }[] } = answer.json();
  if (items === undefined) throw new Error(`no list: ${answer.text}`);
  return items.map(({ name }) => name);
}

/** The text bodies in a stream, in order. */
export async function textsIn(api: Api, stream: string): Promise<readonly unknown[]> {
  const path = `/v1/streams/${encodeURIComponent(stream)}/messages?limit=10000`;
  const answer = await api.call(`GET ${path}`);
  const { messages }: { messages?: readonly { readonly text?: string }[] } = answer.json();
  if (messages === undefined) throw new Error(`no messages: ${answer.text}`);
  return messages.map(({ text }) => text);
}
