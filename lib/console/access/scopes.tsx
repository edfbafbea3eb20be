/** The user's scopes: their page, and the notices when they change or hide buttons (SPEC MO15). */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Client } from '../../client/connect.ts';
import { maySee, ScopesLink } from '../shared/access.tsx';
import { Card, Heading, Table } from '../shared/layout.tsx';
import { useEvent, usePoll } from '../shared/polling.ts';
import { credentials, events, identify, permits } from '../shared/session.ts';
import { PublishByName } from './first-message.tsx';

type Identity = Awaited<ReturnType<Client['service']['whoami']>>;

const ALLOWED: Readonly<Record<string, string>> = {
  inspect: 'Seeing resources, with their messages and errors',
  read: 'Seeing resources, and taking a queue’s messages, which includes Discard and Purge',
  write: 'Publishing. With read, also retrying and redriving a queue’s messages',
  configure: 'Creating, editing and deleting, and repairing a group',
  view: 'Reading a stream over HTTP, but no page of the console',
  'tag:monitoring': 'The metrics, with which the overview checks more than its first page',
  'tag:management': 'RabbitMQ’s management API, but no page of the console',
  'tag:policymaker': 'Seeing and changing policies',
  'tag:push': 'Setting push targets, together with configure and read',
  'tag:administrator': 'All that the other tags allow, and operator policies, but no resource',
};

const CHANGING_GRANTS = ['read', 'write', 'configure'] as const;

function meaningOf(scope: string, { scope_notes: notes = [] }: Identity): string | undefined {
  const note = notes.find((one) => one.scope === scope)?.note;
  return note ? `It ${note}` : (ALLOWED[scope] ?? ALLOWED[scope.replace(/:.*/s, '')]);
}

export function ScopesView({ identity }: { identity: Identity }): VNode {
  const { subject, scopes, scope_notes: notes = [] } = identity;
  const lacking = CHANGING_GRANTS.filter((grant) => !permits.may(grant));
  return (
    <>
      <Heading kind={subject} title="Your scopes">
        <PublishByName />
      </Heading>
      <Card title="What you have">
        <Table
          rows={[...new Set([...(scopes ?? []), ...notes.map(({ scope }) => scope)])]}
          id={(scope) => scope}
          empty={
            scopes
              ? 'You have no scopes, so you may see and change nothing. Ask an administrator.'
              : 'This service checks no scopes, so you may do everything.'
          }
          columns={[
            ['Scope', (scope) => <code>{scope}</code>],
            ['Allows', (scope) => meaningOf(scope, identity)],
          ]}
        />
        <p class="muted">
          A scope applies to the names that match the pattern after its slash. The console lists
          only the names that you may see, and hides the buttons that you may not use.
        </p>
      </Card>
      {lacking.length > 0 && (
        <Card title="What you lack">
          <Table
            rows={lacking}
            id={(grant) => grant}
            columns={[
              ['Permission', (grant) => <code>{grant}</code>],
              ['Would allow', (grant) => ALLOWED[grant]],
            ]}
          />
        </Card>
      )}
    </>
  );
}

/** Polls the scopes of a user or role. Those of a token cannot change. */
export function ScopeChanges(): VNode | null {
  usePoll(async () => credentials?.token ?? identify());
  const changes = useEvent(events, 'scopes');
  const [seen, setSeen] = useState(0);
  if (changes === seen) return null;
  return (
    <p role="alert" class="notice warn row">
      Your scopes have changed, and this page now follows them. <ScopesLink />
      <button type="button" onClick={() => setSeen(changes)}>
        Dismiss
      </button>
    </p>
  );
}

/** Says why the page at `path` has fewer buttons. */
export function HiddenButtons({ path }: { path: readonly string[] }): VNode | null {
  const [section, name] = path;
  if (section === 'scopes' || section === 'policies' || (name && !maySee(name))) return null;
  const lacking = CHANGING_GRANTS.filter((grant) => !permits.may(grant, name));
  if (lacking.length === 0) return null;
  return (
    <p class="muted">
      Some buttons are hidden, because you have no {lacking.join(' or ')} scope
      {name && ' for this name'}. <ScopesLink />
    </p>
  );
}
