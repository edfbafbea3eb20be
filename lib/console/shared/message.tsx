/** Shows one message. Its content only ever becomes text nodes. */

import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Delivery, GroupTrace, Message } from '../../client/connect.ts';
import { decoderFor } from '../../core/text.ts';
import { describeOutcome, redriveWords } from '../../reports/dead-letter-text.ts';
import { errorText } from '../../reports/diagnosis.ts';
import { bytes, count } from '../../reports/units.ts';
import { charsetOf } from '../../wire/content-type.ts';
import { asFields } from '../../wire/fields.ts';
import { indentJson, time, valueText, withoutJsonEscapes } from './format.ts';
import { KeyLink } from './key-link.tsx';
import { Await, Fields, Scroll, Table } from './layout.tsx';
import { href } from './location.ts';
import { usePoll } from './polling.ts';
import { BASE_URL, client } from './session.ts';

const SHOWN_BYTES_MAX = 128 * 1024;

/** The first bytes as text, or in hex if they are not text. */
export function bodyText(
  { body, contentType }: Pick<Message, 'body' | 'contentType'>,
  limit: number,
): string {
  const start = body.subarray(0, limit);
  const isCut = body.length > limit;
  const text =
    decode({ contentType }, start, isCut) ??
    `hex ${Array.from(start, (byte) => byte.toString(16).padStart(2, '0')).join(' ')}`;
  return isCut ? `${text}…` : text;
}

function decode(
  { contentType }: Pick<Message, 'contentType'>,
  part: Uint8Array,
  isCut: boolean,
): string | undefined {
  try {
    return decoderFor(part, charsetOf(contentType)).decode(part, { stream: isCut });
  } catch {
    return undefined;
  }
}

/** Marks the field names of indented JSON. */
function highlighted(text: string): (VNode | string)[] {
  const parts = /^[[{]\n/.test(text) ? text.split(/(?<= {2})("[^"\n]*")(?=: )/) : [text];
  return parts.map((part, at) => (at % 2 === 1 ? <b key={at}>{part}</b> : part));
}

/** Ignores case. Searches the key, the headers and the whole body, as written and with JSON escapes decoded. */
export function contains(message: Omit<Message, 'offset'>, text: string): boolean {
  const parts = [message.key ?? '', message.headersText, decode(message, message.body, false)];
  const wanted = text.toLowerCase();
  const matches = (part: string): boolean => part.toLowerCase().includes(wanted);
  return parts.some((part = '') => matches(part) || matches(withoutJsonEscapes(part)));
}

export function Code({ title, text }: { title: string; text: string }): VNode {
  const formatted = useMemo(() => highlighted(indentJson(text)), [text]);
  return (
    <>
      <h3>{title}</h3>
      <Scroll>
        <pre>{formatted}</pre>
      </Scroll>
    </>
  );
}

export function StoredMessage({ stream, offset }: { stream: string; offset: number }): VNode {
  const found = usePoll(
    (signal) => Array.fromAsync(client.read({ stream, from: offset, limit: 1, signal })),
    [stream, offset],
    0,
  );
  return (
    <Await value={found}>
      {([message]) =>
        message ? (
          <>
            <MessageContent message={message} />
            <GroupStates stream={stream} offset={offset} />
          </>
        ) : (
          <p class="empty">No message has this offset.</p>
        )
      }
    </Await>
  );
}

/** Does not poll, because a trace reads the message and every group. */
function GroupStates({ stream, offset }: { stream: string; offset: number }): VNode {
  const traced = usePoll(
    () => Array.fromAsync(client.stream(stream).trace({ offset })),
    [stream, offset],
    0,
  );
  return (
    <>
      <h3>In each group</h3>
      <Await value={traced}>
        {([trace]) => (
          <Table
            rows={
              trace?.groups.map((one) => ({
                ...describeOutcome(one, time),
                letter: one.dead_letter,
              })) ?? []
            }
            id={({ group }) => group}
            empty="The stream has no groups."
            columns={[
              ['Group', ({ group }) => group],
              ['State', ({ state }) => state, 'nowrap'],
              [
                'Detail',
                ({ detail, letter }) => (
                  <>
                    {detail}
                    {letter && <WayBack letter={letter} />}
                  </>
                ),
              ],
            ]}
          />
        )}
      </Await>
    </>
  );
}

function WayBack({ letter }: { letter: NonNullable<GroupTrace['dead_letter']> }): VNode {
  const { queue, offset } = letter;
  const words = redriveWords(letter, ['--url', BASE_URL]).map((word) =>
    /^[\w.-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`,
  );
  return (
    <div>
      <a href={href(['queues', queue, 'messages'], { from: offset, at: offset })}>
        Open the dead letter
      </a>
      , or run <code>{words.join(' ')}</code>
    </div>
  );
}

interface Death {
  readonly queue: string;
  readonly group?: string;
  readonly reason: string;
  /** The reason of the last nack. */
  readonly error?: string;
  readonly 'error-type'?: string;
  readonly 'error-message'?: string;
  readonly 'request-id'?: string;
  readonly count: number;
  readonly time: number;
}

export function Failures({ failures }: { failures: Delivery['history'] }): VNode {
  return (
    <ol class="history" aria-label="Failures">
      {failures.map(({ at, reason, error }, index) => (
        <li key={index}>
          <div class="muted">{time(at)}</div>
          {reason || 'No reason given'}
          <div>{errorText(error)}</div>
        </li>
      ))}
    </ol>
  );
}

/** Why a dead letter left each queue or group, oldest first. */
function deathsOf({ headers }: Pick<Message, 'headers'>) {
  const deaths: readonly Death[] = Array.isArray(headers['x-death']) ? headers['x-death'] : [];
  return deaths.toReversed().map((death) => {
    const place = death.group ? `${death.queue} / ${death.group}` : death.queue;
    const {
      'error-type': type = '',
      'error-message': message = '',
      'request-id': request_id = '',
    } = death;
    const times = death.count > 1 ? `, ${count(death.count)} times` : '';
    return {
      at: death.time,
      error: { type, message, request_id },
      reason: `${death.reason} in ${place}${times}${death.error ? `: ${death.error}` : ''}`,
    };
  });
}

/** The error of a dead letter's last death, or else its reason. Undefined for any other message. */
export function lastErrorOf({ headers }: Pick<Message, 'headers'>): string | undefined {
  const death: unknown = Array.isArray(headers['x-death']) ? headers['x-death'][0] : undefined;
  if (death === undefined) return undefined;
  const { reason, error, 'error-type': type, 'error-message': message } = asFields(death);
  return [type, message ?? error].filter(Boolean).map(valueText).join(': ') || valueText(reason);
}

export function MessageContent({ message }: { message: Omit<Message, 'offset'> }): VNode {
  const { timestamp, key, routingKey, contentType, body, headersText, properties } = message;
  const deaths = deathsOf(message);
  return (
    <>
      {deaths.length > 0 && <Failures failures={deaths} />}
      <Fields
        values={{
          Time: time(timestamp),
          Key: key && <KeyLink value={key} text={key} />,
          'Routing key': routingKey,
          'Content type': contentType,
          Size: bytes(body.length),
          ...properties,
        }}
      />
      {headersText !== '{}' && <Code title="Headers" text={headersText} />}
      <Code
        title={body.length > SHOWN_BYTES_MAX ? `Body (first ${bytes(SHOWN_BYTES_MAX)})` : 'Body'}
        text={bodyText(message, SHOWN_BYTES_MAX)}
      />
      <div class="row">
        {isSecureContext && (
          <button
            type="button"
            onClick={() => navigator.clipboard.writeText(bodyText(message, body.length))}
          >
            Copy body
          </button>
        )}
        <button type="button" onClick={() => download(message)}>
          Download body
        </button>
      </div>
    </>
  );
}

function download({ body, timestamp }: Pick<Message, 'body' | 'timestamp'>): void {
  const url = URL.createObjectURL(new Blob([body.slice()], { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), {
    href: url,
    download: `message-${timestamp}`,
  }).click();
  URL.revokeObjectURL(url);
}
