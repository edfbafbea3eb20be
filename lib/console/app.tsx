/** The console's entry point: sign-in, navigation and the choice of view. */

import { render, type VNode } from 'preact';
import { useErrorBoundary, useLayoutEffect, useRef } from 'preact/hooks';
import { optional } from '../reports/loading.ts';
import { duration } from '../reports/units.ts';
import { HiddenButtons, ScopeChanges, ScopesView } from './access/scopes.tsx';
import { GroupView } from './groups/group.tsx';
import { Overview } from './health/overview.tsx';
import { GroupKeyView } from './keys/group-key.tsx';
import { QueueKeyView } from './keys/queue-key.tsx';
import { QueueView } from './queues/queue.tsx';
import { Delayed } from './routing/delayed.tsx';
import { Exchanges, ExchangeView } from './routing/exchanges.tsx';
import { Policies } from './routing/policies.tsx';
import { Schedules } from './routing/schedules.tsx';
import { OpenDialog, Toast } from './shared/action.tsx';
import { keepFocus } from './shared/focus.ts';
import { time } from './shared/format.ts';
import { Form } from './shared/forms.tsx';
import { Await, Heading, Problem, Tabs } from './shared/layout.tsx';
import { currentPath, currentQuery, href } from './shared/location.ts';
import { INTERVAL_MS, Session, useEvent, usePoll } from './shared/polling.ts';
import { Scope } from './shared/scope.ts';
import {
  BASE_URL,
  client,
  credentials,
  events,
  identify,
  loginMethods,
  permits,
  refresh,
  signIn,
  signOut,
  TARGET,
} from './shared/session.ts';
import { StreamView } from './streams/stream.tsx';
import { SuperStreams, SuperStreamView } from './streams/super-streams.tsx';

const SECTIONS = {
  Overview: '#/',
  Streams: '#/streams',
  Queues: '#/queues',
  'Super streams': '#/super-streams',
  Exchanges: '#/exchanges',
  Delayed: '#/delayed',
  Schedules: '#/schedules',
};

function sections(): Record<string, string> {
  return { ...SECTIONS, ...(permits.maySeePolicies(false) && { Policies: '#/policies' }) };
}

/** The page of a queue or group, which the parameter `key` turns into that of one key. */
function ScopedView({
  path,
  whole,
  ofKey,
}: {
  path: readonly string[];
  whole: VNode;
  ofKey: (key: string) => VNode;
}): VNode {
  const { key } = currentQuery();
  return (
    <Scope.Provider key={href(path, { key })} value={{ path, ...(key && { key }) }}>
      {key ? ofKey(key) : whole}
    </Scope.Provider>
  );
}

function View({ path: [section = '', name, tab, group] }: { path: readonly string[] }): VNode {
  if ((section === 'streams' || section === 'super-streams') && name && group)
    return (
      <ScopedView
        path={[section, name, 'groups', group]}
        whole={<GroupView parent={[section, name]} name={group} />}
        ofKey={(key) => <GroupKeyView parent={[section, name]} name={group} messageKey={key} />}
      />
    );
  if (section === 'queues' && name)
    return (
      <ScopedView
        path={[section, name]}
        whole={<QueueView name={name} tab={tab} />}
        ofKey={(key) => <QueueKeyView name={name} messageKey={key} />}
      />
    );
  switch (section) {
    case '':
      return <Overview />;
    case 'streams':
      return name ? <StreamView name={name} tab={tab} /> : <Overview only="streams" />;
    case 'queues':
      return <Overview only="queues" />;
    case 'super-streams':
      return name ? <SuperStreamView name={name} tab={tab} /> : <SuperStreams />;
    case 'exchanges':
      return name ? <ExchangeView name={name} /> : <Exchanges />;
    case 'delayed':
      return <Delayed />;
    case 'schedules':
      return <Schedules />;
    case 'policies':
      return <Policies isOperator={name === 'operator'} />;
    default:
      return (
        <>
          <Heading title="Page not found" />
          <a href="#/">Go to the overview</a>
        </>
      );
  }
}

/** Keeps the navigation usable if a view throws, as it does for an invalid name in the URL. */
function Boundary({ children }: { children: VNode }): VNode {
  const [error] = useErrorBoundary();
  return error ? <Problem error={error} /> : children;
}

async function loadSession() {
  const identity = await identify();
  const canMonitor = identity.permissions.includes('monitoring');
  const about = canMonitor ? await optional(client.service.overview()) : undefined;
  return {
    ...identity,
    about,
    canMonitor,
    intervalMs: about?.store === 'embedded' ? INTERVAL_MS.free : INTERVAL_MS.billed,
  };
}

function App(): VNode {
  useEvent(window, 'hashchange');
  const session = usePoll(loadSession, [], 0);
  const { data } = session;
  const needsSignIn = useEvent(events, 'unauthenticated') > 0 || data?.principal === 'anonymous';
  const path = currentPath();
  const resource = href(path.slice(0, 2));
  const main = useRef<HTMLElement>(null);
  useLayoutEffect(keepFocus, []);
  useLayoutEffect(() => {
    main.current?.focus();
    scrollTo(0, 0);
  }, [resource, path[3], currentQuery()['key']]);
  return (
    <>
      <header>
        <p class="target">
          Connected to <b>{TARGET}</b>
        </p>
        <a class="brand" href="#/">
          Varve
        </a>
        {!needsSignIn && (
          <>
            <Tabs label="Main" links={sections()} current={href(path.slice(0, 1))} />
            <div class="row">
              {data?.scopes && (
                <a href="#/scopes" title="Your scopes">
                  {data.subject || 'Your scopes'}
                </a>
              )}
              <button type="button" onClick={refresh}>
                Refresh
              </button>
              {credentials && (
                <button type="button" onClick={signOut}>
                  Sign out
                </button>
              )}
            </div>
          </>
        )}
      </header>
      <main ref={main} tabIndex={-1}>
        {needsSignIn ? (
          <SignIn />
        ) : (
          <Await value={session}>
            {(value) => (
              <Session.Provider value={value}>
                {path.length === 0 && <PendingUpgrade about={value.about} />}
                {value.scopes && <ScopeChanges />}
                <HiddenButtons path={path} />
                <Boundary key={`${resource} ${value.scopes}`}>
                  {path[0] === 'scopes' ? <ScopesView identity={value} /> : <View path={path} />}
                </Boundary>
                <OpenDialog />
              </Session.Provider>
            )}
          </Await>
        )}
        <Toast />
      </main>
      <footer class="muted">
        {data?.about && `Varve ${data.about.version}, ${data.about.store} store · `}
        {data && !needsSignIn && `Updates every ${duration(data.intervalMs)} · Times are local · `}
        <a href={`${BASE_URL}/v1/docs`}>API reference</a>
      </footer>
    </>
  );
}

function PendingUpgrade({
  about,
}: Pick<Awaited<ReturnType<typeof loadSession>>, 'about'>): VNode | null {
  const layout = about?.layout;
  if (layout === undefined || layout.writable >= layout.supported) return null;
  return (
    <p class="notice warn">
      Features of table layout {layout.supported}{' '}
      {layout.version === layout.supported && layout.writable_at !== null ? (
        `work from ${time(layout.writable_at)}, when older instances have stopped.`
      ) : (
        <>
          are off. Run <code>varve upgrade</code> once every function and server has this version.
        </>
      )}
    </p>
  );
}

function SignIn(): VNode {
  const methods = usePoll(loginMethods, [], 0);
  return (
    <div class="card sign-in">
      <Heading title="Sign in" />
      {credentials && (
        <p class="notice warn">
          {credentials.token
            ? 'Your token has expired or is no longer accepted.'
            : 'Your password is no longer accepted.'}
        </p>
      )}
      <Await value={methods}>
        {(accepted) => (
          <>
            {accepted.includes('password') && <PasswordForm />}
            {accepted.includes('token') && <TokenForm isOnly={accepted.length === 1} />}
          </>
        )}
      </Await>
      <p class="muted">You stay signed in until you close this tab.</p>
    </div>
  );
}

function PasswordForm(): VNode {
  return (
    <Form submit={({ username, password }) => signIn({ username, password })}>
      <label>
        User name
        <input name="username" autocomplete="username" autocapitalize="none" required />
      </label>
      <label>
        Password
        <input name="password" type="password" autocomplete="current-password" required />
      </label>
      <button type="submit" class="primary">
        Sign in
      </button>
    </Form>
  );
}

function TokenForm({ isOnly }: { isOnly: boolean }): VNode {
  return (
    <>
      <p>
        {isOnly ? 'Paste' : 'Or paste'} a token from your identity provider or from{' '}
        <code>varve token create</code>.
      </p>
      <Form submit={({ token = '' }) => signIn({ token })}>
        <label>
          Token
          <input name="token" type="password" autocomplete="off" required />
        </label>
        <button type="submit" class={isOnly ? 'primary' : undefined}>
          {isOnly ? 'Sign in' : 'Use token'}
        </button>
      </Form>
    </>
  );
}

render(<App />, document.body);
