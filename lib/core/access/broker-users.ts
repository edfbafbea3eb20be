/** Takes the users from a RabbitMQ or LavinMQ export. It never grants more than the broker did (SPEC A14). */

import { asFields } from '../../wire/fields.ts';
import { quote } from '../quote.ts';
import { parseScope, permits, resolveScopes } from './permission.ts';
import { encodeLiteral, patternsOfRegex } from './regex-patterns.ts';
import { parseHash, type User, userNameError } from './users.ts';

type Entry = Readonly<Record<string, unknown>>;

export interface Omission {
  readonly user: string;
  readonly reason: string;
}

export interface BrokerUsers {
  readonly users: readonly User[];
  readonly omitted: readonly Omission[];
}

interface Grants {
  readonly resources: Entry | undefined;
  readonly topics: readonly Entry[];
  omit(reason: string): void;
}

const INEXPRESSIBLE = 'cannot be written as scopes, and grants nothing';

/** The vhosts in which anyone has permissions. */
export function permittedVhosts(definitions: unknown): string[] {
  return [...new Set(entriesOf(definitions, 'permissions').map(({ vhost }) => String(vhost)))];
}

export function brokerUsers(definitions: unknown, vhost: string): BrokerUsers {
  const [permissions, topics] = ['permissions', 'topic_permissions'].map((section) =>
    entriesOf(definitions, section).filter((entry) => entry['vhost'] === vhost),
  );
  const [users, omitted] = [new Map<string, User>(), [] as Omission[]];
  for (const entry of entriesOf(definitions, 'users')) {
    const name = typeof entry['name'] === 'string' ? entry['name'] : '';
    const user = userOf(name, entry, {
      resources: permissions?.find(({ user }) => user === name),
      topics: topics?.filter(({ user }) => user === name) ?? [],
      omit: (reason) => omitted.push({ user: name, reason }),
    });
    if (typeof user === 'string') omitted.push({ user: name, reason: `skipped: ${user}` });
    else users.set(name, user);
  }
  return { users: [...users.values()], omitted };
}

function entriesOf(definitions: unknown, section: string): Entry[] {
  const entries = asFields(definitions)[section] ?? [];
  if (Array.isArray(entries)) return entries.map(asFields);
  throw new Error(`${section} must be an array, as in a RabbitMQ or LavinMQ export`);
}

/** Returns a string if the user is skipped. */
function userOf(name: string, entry: Entry, grants: Grants): User | string {
  if (name === 'guest') return 'guest is the default account, whose password is public';
  const nameError = userNameError(name);
  if (nameError !== undefined) return nameError;
  const { password_hash: value, hashing_algorithm: algorithm, tags } = entry;
  if (!value) return 'it has no password_hash; create it with varve users add';
  const digest = /(sha256|sha512|md5)$/i.exec(String(algorithm))?.[1] ?? digestBySize(entry);
  const hash = `$rabbit-${digest?.toLowerCase()}$${value}`;
  if (!parseHash(hash))
    return 'its hash is not salted SHA-256, SHA-512 or MD5; create it with varve users add';
  const scopes = [...resourceScopes(grants), ...tagScopes(tags, grants)];
  if (!grants.resources && scopes.length === 0) return 'it has no permissions in this vhost';
  return { name, password_hash: hash, scopes };
}

/** Old exports name no algorithm. Their salt has four bytes. */
function digestBySize({ password_hash, hashing_algorithm }: Entry): string | undefined {
  if (hashing_algorithm) return undefined;
  return { 28: 'md5', 48: 'sha256', 92: 'sha512' }[String(password_hash).length];
}

function tagScopes(tags: unknown, { resources, omit }: Grants): string[] {
  const names = String(tags ?? '')
    .toLowerCase()
    .split(/[\s,]+/)
    .filter(Boolean);
  return names.flatMap((tag) => {
    if (!parseScope(`tag:${tag}`)) {
      omit(`the tag ${quote(tag)} has no equivalent`);
      return [];
    }
    // The other tags apply only to the user's own vhosts.
    return resources || tag === 'administrator' || tag === 'monitoring' ? [`tag:${tag}`] : [];
  });
}

function resourceScopes(grants: Grants): string[] {
  const { resources, omit } = grants;
  if (resources === undefined) return [];
  return (['configure', 'write', 'read'] as const).flatMap((grant) => {
    const regex = String(resources[grant] ?? '');
    const patterns = patternsOfRegex(regex);
    if (patterns === undefined) omit(`${grant} ${quote(regex)} ${INEXPRESSIBLE}`);
    const scopes = (patterns ?? []).map((pattern) => `${grant}:*/${pattern}`);
    return grant === 'configure' ? scopes : limitByTopics(scopes, grant, grants);
  });
}

/** A topic permission subtracts and scopes only add, so every scope that covers its exchange has to go. */
function limitByTopics(
  scopes: readonly string[],
  grant: 'write' | 'read',
  { topics, omit }: Grants,
): string[] {
  const dropped = new Set<string>();
  const keyed = topics.flatMap((topic) => {
    const [exchange, regex] = [String(topic['exchange']), String(topic[grant] ?? '')];
    const keys = patternsOfRegex(regex);
    const covering = scopes.filter((scope) => covers(scope, grant, exchange));
    // Unlike a name, a routing key can be empty, so `.+` is a restriction.
    const isAny = keys?.[0] === '*';
    if (covering.length === 0 || (isAny && !regex.includes('+') && regex !== '.')) return [];
    const own = `${grant}:*/${encodeLiteral(exchange)}`;
    for (const scope of covering) {
      if (scope !== own && !dropped.has(scope))
        omit(
          `${scope} is left out, because it would lift the topic permission on ${quote(exchange)}`,
        );
      dropped.add(scope);
    }
    if (keys && !isAny) return keys.map((key) => `${own}/${key}`);
    omit(`the topic permission ${grant} ${quote(regex)} on ${quote(exchange)} ${INEXPRESSIBLE}`);
    return [];
  });
  return [...scopes.filter((scope) => !dropped.has(scope)), ...keyed];
}

function covers(scope: string, grant: 'write' | 'read', name: string): boolean {
  const rights = resolveScopes([scope], '/');
  return permits({ kind: 'token', subject: '', expiresMs: 0, ...rights }, grant, name);
}
