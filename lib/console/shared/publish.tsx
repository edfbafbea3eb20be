/** The publish form, for any destination. */
import type { ComponentChildren, VNode } from 'preact';
import type { OutgoingMessage } from '../../client/connect.ts';
import { charsetOf } from '../../wire/content-type.ts';
import { Action } from './action.tsx';
import { parseJson } from './format.ts';
import { Input, type Values } from './forms.tsx';

export function Publish({
  send,
  isAllowed,
  isMain = true,
  canDelay = true,
  children,
}: {
  send: (message: OutgoingMessage, values: Values) => Promise<string>;
  isAllowed: boolean;
  isMain?: boolean | undefined;
  canDelay?: boolean;
  children?: ComponentChildren;
}): VNode {
  return (
    <Action
      label="Publish"
      title="Publish a message"
      isAllowed={isAllowed}
      tone={isMain ? 'primary' : undefined}
      run={(values) => send(messageOf(values), values)}
    >
      {children}
      <label>
        Body
        <textarea name="body" rows={6} spellcheck={false} placeholder='{"total": 12}' />
      </label>
      <div class="pair">
        <Input label="Key" name="key" />
        <Input label="Routing key" name="routingKey" />
        <Input label="Content type" name="type" placeholder="JSON or text, detected" />
        {canDelay && <Input label="Delay in seconds" name="delay" />}
      </div>
      <Input label="Idempotency key" name="idempotencyKey" placeholder="A repeat is not stored" />
      <Input label="Headers" name="headers" placeholder='{"region": "eu"}' />
    </Action>
  );
}

/** Sends the body as typed, so that numbers keep their precision. */
function messageOf(values: Values): OutgoingMessage {
  const { body = '', type, key, routingKey, headers, delay, priority, idempotencyKey } = values;
  if (priority && !/^\d+$/.test(priority)) throw new Error('The priority must be a whole number.');
  if (delay && !(Number(delay) >= 0))
    throw new Error('The delay must be a number of seconds, such as 90.');
  const isJson = !type && /^\s*[[{]/.test(body);
  if (isJson)
    parseJson('Without a content type such as text/plain, the body is sent as JSON, but it', body);
  refuseOtherCharset(body, type);
  const contentType = isJson ? 'application/json' : type;
  return {
    text: body,
    ...(contentType && { contentType }),
    ...(key && { key }),
    ...(routingKey && { routingKey }),
    ...(idempotencyKey && { idempotencyKey }),
    ...(headers && { headers: parseJson<Values>('Headers', headers) }),
    ...(priority && { properties: { priority: Number(priority) } }),
    ...(delay && { delayMs: Math.round(Number(delay) * 1_000) }),
  };
}

function refuseOtherCharset(body: string, contentType = ''): void {
  if (/^\p{ASCII}*$/u.test(body) || /^utf-?8$/i.test(charsetOf(contentType) ?? 'utf-8')) return;
  throw new Error('The body is sent as UTF-8. Remove the other charset from the content type.');
}
