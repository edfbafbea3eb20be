/** The link from a queue or group to its dead-letter queue, with the number of its dead letters there. */

import type { VNode } from 'preact';
import { HIDDEN_NAME } from '../../reports/dead-letter-text.ts';
import { countText, type Letters } from '../../reports/source-state.ts';
import { deadLetterRouteOf, isDirect } from '../../reports/topology.ts';
import { PageLink } from '../shared/access.tsx';

interface Props {
  readonly kind: 'queue' | 'group';
  /** Those in effect, under their stored names. */
  readonly settings: Readonly<Record<string, unknown>>;
  readonly counted: readonly Letters[];
}

/** The dead-letter queue, if the settings name one that the user may know of. */
export function directQueueOf(settings: Props['settings']): string | undefined {
  const route = deadLetterRouteOf(settings);
  return route && isDirect(route) && route.key !== HIDDEN_NAME ? route.key : undefined;
}

export function DeadLetters({ kind, settings, counted }: Props): VNode {
  return (
    <>
      {counted.length === 0 && <Route settings={settings} />}
      {counted.map((letters) => (
        <p key={letters.queue} class="notice warn">
          The dead-letter queue <PageLink path={['queues', letters.queue, 'messages']} />{' '}
          {letters.messages > 0 && 'has '}
          {countText(letters, 'dead letter')} of this {kind}.
        </p>
      ))}
    </>
  );
}

function Route({ settings }: Pick<Props, 'settings'>): VNode | null {
  const route = deadLetterRouteOf(settings);
  const queue = directQueueOf(settings);
  if (queue !== undefined)
    return (
      <p>
        Dead letters go to <PageLink path={['queues', queue, 'messages']} />.
      </p>
    );
  if (route === undefined || isDirect(route) || route.exchange === HIDDEN_NAME) return null;
  return (
    <p>
      Dead letters go to the exchange <PageLink path={['exchanges', route.exchange]} />.
    </p>
  );
}
