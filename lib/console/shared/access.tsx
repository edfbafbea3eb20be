/** Tells "you may not see this" from "there is none", and links only to pages that the user may open (SPEC MO16). */
import type { ComponentChildren as Children, VNode } from 'preact';
import { HIDDEN_NAME } from '../../reports/dead-letter-text.ts';
import { href } from './location.ts';
import { permits } from './session.ts';

export function ScopesLink(): VNode {
  return <a href={href(['scopes'])}>See your scopes</a>;
}

/** The text of an empty list. `children` say how to fill it. */
export function NoneFound({ what, children }: { what: string; children?: Children }): VNode {
  if (permits.sight === 'all')
    return (
      <>
        No {what} found. {children}
      </>
    );
  return (
    <>
      {permits.sight === 'none'
        ? `You may not see ${what}.`
        : `No ${what} found among the names that you may see.`}{' '}
      <ScopesLink />
    </>
  );
}

export function maySee(name: string): boolean {
  return name !== HIDDEN_NAME && permits.may('inspect', name);
}

function mayOpen([section, name]: readonly string[]): boolean {
  if (section === 'policies') return permits.maySeePolicies(name === 'operator');
  return name === undefined || maySee(name);
}

/** A link to another resource's page, or only its text if that page would be refused. */
export function PageLink({
  path,
  query,
  style,
  children = path[1],
}: {
  path: readonly string[];
  query?: Parameters<typeof href>[1];
  style?: string;
  children?: Children;
}): VNode {
  if (mayOpen(path))
    return (
      <a class={style} href={href(path, query)}>
        {children}
      </a>
    );
  return (
    <span class={style} title="Your scopes do not let you open this">
      {path[1] === HIDDEN_NAME ? 'a name that you may not see' : children}
    </span>
  );
}
