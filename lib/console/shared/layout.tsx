/** The building blocks of every view. */

import { type ComponentChildren as Children, isValidElement, type VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { withoutHttpAdvice } from '../../reports/loading.ts';
import { asFields } from '../../wire/fields.ts';
import { ScopesLink } from './access.tsx';
import { valueText } from './format.ts';
import type { Loaded } from './polling.ts';

export function Heading({
  title,
  kind,
  children,
}: {
  title: string;
  kind?: Children;
  children?: Children;
}): VNode {
  useEffect(() => {
    document.title = `${title} · Varve`;
  }, [title]);
  return (
    <div class="heading">
      <div>
        {kind && <div class="muted">{kind}</div>}
        <h1>{title}</h1>
      </div>
      <div class="row">{children}</div>
    </div>
  );
}

export function Card({
  title,
  tools,
  isOpened,
  children,
}: {
  title: string;
  tools?: Children;
  /** The user has just selected it, so it must be in view and have the focus. */
  isOpened?: boolean;
  children: Children;
}): VNode {
  const card = useRef<HTMLElement>(null);
  useEffect(() => {
    if (!isOpened) return;
    card.current?.focus({ preventScroll: true });
    card.current?.scrollIntoView({ block: 'nearest' });
  }, [isOpened, title]);
  return (
    <section ref={card} class="card" aria-label={title} {...(isOpened && { tabIndex: -1 })}>
      <div class="heading">
        <h2>{title}</h2>
        <div class="row">{tools}</div>
      </div>
      {children}
    </section>
  );
}

export function Problem({ error }: { error: unknown }): VNode | null {
  if (error === undefined) return null;
  const { code } = asFields(error);
  return (
    <p role="alert" class="notice bad">
      {code === 'connection_failed' && 'The service is unreachable: '}
      {withoutHttpAdvice(error)}
    </p>
  );
}

export function Await<Data>({
  value: { data, error },
  children,
}: {
  value: Loaded<Data>;
  children: (data: Data) => Children;
}): VNode {
  if (asFields(error)['code'] === 'forbidden')
    return (
      <p role="alert" class="notice warn">
        You may not see this: {withoutHttpAdvice(error)}. <ScopesLink />
      </p>
    );
  return (
    <>
      <Problem error={error} />
      {data !== undefined && error !== undefined && (
        <p class="muted">What follows is out of date.</p>
      )}
      {data !== undefined && children(data)}
      {data === undefined && error === undefined && <p class="empty">Loading…</p>}
    </>
  );
}

export function Badge({
  tone = 'plain',
  children,
}: {
  tone?: 'plain' | 'good' | 'warn' | 'bad';
  children: Children;
}): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Tabs({
  label,
  links,
  current,
}: {
  label: string;
  links: Record<string, string>;
  current: string;
}): VNode {
  return (
    <nav class="tabs" aria-label={label}>
      {Object.entries(links).map(([text, target]) => (
        <a key={text} href={target} aria-current={target === current && 'page'}>
          {text}
        </a>
      ))}
    </nav>
  );
}

/** Named values. Undefined ones are omitted. */
export function Fields({
  values,
  style = 'fields',
}: {
  values: object;
  style?: 'fields' | 'stats';
}): VNode {
  return (
    <dl class={style}>
      {Object.entries(values)
        .filter(([, value]) => value !== undefined)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{isValidElement(value) ? value : valueText(value)}</dd>
          </div>
        ))}
    </dl>
  );
}

export function Scroll({ children }: { children: Children }): VNode {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users need focus to scroll.
    <div class="scroll" tabIndex={0}>
      {children}
    </div>
  );
}

interface TableProps<Row> {
  rows: readonly Row[];
  /** Identifies a row, so that focus and open dialogs stay with it across polls. */
  id: (row: Row) => string | number;
  columns: readonly (readonly [
    heading: string,
    cell: (row: Row) => Children,
    style?: 'number' | 'nowrap' | 'wide' | 'unbroken' | 'preview',
  ])[];
  empty?: Children;
  selected?: string | undefined;
}

export function Table<Row>({ rows, id, columns, empty, selected }: TableProps<Row>): VNode {
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    <Scroll>
      <table>
        <thead>
          <tr>
            {columns.map(([heading, , style]) => (
              <th key={heading} class={style}>
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={id(row)} aria-current={String(id(row)) === selected}>
              {columns.map(([heading, cell, style]) => (
                <td key={heading} class={style} data-label={heading}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}
