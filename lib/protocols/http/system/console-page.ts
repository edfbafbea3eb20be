/**
 * Provides the web console's page. A clone bundles it on the first request. The package, the function bundles and the
 * container image replace this module with the finished page, so they need no bundler.
 */
import type { ConsolePage } from '../../../../scripts/build-console.ts';

let page: Promise<ConsolePage> | undefined;

export function loadConsolePage(): Promise<ConsolePage> {
  page ??= import('../../../../scripts/build-console.ts').then(({ buildConsole }) =>
    buildConsole(),
  );
  return page;
}
