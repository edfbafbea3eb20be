/** What a user without a visible stream can do. The form and the samples stay within the user's scopes. */
import type { VNode } from 'preact';
import type { OutgoingMessage } from '../../client/connect.ts';
import { maySee, NoneFound } from '../shared/access.tsx';
import { Input, type Values } from '../shared/forms.tsx';
import { Card } from '../shared/layout.tsx';
import { href, navigate } from '../shared/location.ts';
import { Code } from '../shared/message.tsx';
import { Publish } from '../shared/publish.tsx';
import { BASE_URL, client, credentials, permits } from '../shared/session.ts';

const SAMPLE_WORD = 'hello';
const PLACEHOLDER = 'STREAM_NAME';

/** The name of a stream that a publish of the user would create. No other name is known to work. */
function creatableName(): string | undefined {
  const name = permits.sampleName('write', SAMPLE_WORD);
  return name !== undefined && permits.may('configure', name) ? name : undefined;
}

async function send(
  message: OutgoingMessage,
  { kind, stream: name = '' }: Values,
): Promise<string> {
  if (kind === 'queue') await client.queue(name).publish(message);
  else if (kind === 'exchange') await client.exchange(name).publish(message);
  else if (kind === 'super-stream') await client.superStream(name).publish(message);
  else await client.stream(name).publish(message, { create: permits.may('configure', name) });
  if (maySee(name)) navigate(href([`${kind || 'stream'}s`, name]));
  return `Published to ${name}.`;
}

/** Needs no page of the destination, which a user with only `write` may not open. */
export function PublishByName(): VNode {
  return (
    <Publish isAllowed={permits.may('write')} send={send}>
      <div class="pair">
        <Input
          label="Kind"
          name="kind"
          initial="stream"
          choices={['stream', 'queue', 'exchange', 'super-stream']}
        />
        <Input
          label="Destination"
          name="stream"
          initial={creatableName()}
          placeholder="Its name"
          required
        />
      </div>
    </Publish>
  );
}

export function FirstMessage({ what }: { what: string }): VNode {
  const name = creatableName();
  const mayCreate = name !== undefined;
  const none = <NoneFound what={what} />;
  if (!permits.may('write')) return <p class="card empty">{none}</p>;
  return (
    <Card title={mayCreate && maySee(name) ? 'Publish your first message' : 'Publish a message'}>
      <p>{none}</p>
      <p>
        {mayCreate
          ? 'Publishing creates a stream.'
          : 'You may publish to a destination that exists, so enter its name. Creating one needs a configure scope.'}
      </p>
      <div>
        <PublishByName />
      </div>
      {!mayCreate && (
        <p>
          In these samples, replace <code>{PLACEHOLDER}</code> with the name of a stream that
          exists.
        </p>
      )}
      <Samples name={name ?? PLACEHOLDER} create={mayCreate} />
    </Card>
  );
}

function shellWord(text: string): string {
  return /^\w[\w.-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

function Samples({ name, create }: { name: string; create: boolean }): VNode {
  const path = `/v1/streams/${encodeURIComponent(name)}/messages${create ? '?create=true' : ''}`;
  const login = credentials?.token
    ? ' -H "Authorization: Bearer $VARVE_TOKEN"'
    : ` -u ${shellWord(credentials?.username ?? '')}`;
  const user = credentials?.username
    ? `VARVE_USERNAME=${shellWord(credentials.username)} VARVE_PASSWORD="$VARVE_PASSWORD" `
    : '';
  return (
    <>
      <Code
        title="With curl"
        text={`curl ${shellWord(BASE_URL + path)}${credentials ? login : ''} -d 'a first message'`}
      />
      <Code
        title="With the command line"
        text={`${user}varve publish ${shellWord(name)}${create ? ' --create' : ''} 'a first message' --url ${shellWord(BASE_URL)}`}
      />
    </>
  );
}
