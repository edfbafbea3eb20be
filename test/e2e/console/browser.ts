/** Fixtures: a real server, and a page that fails its test on an exception, a CSP violation or an external request. */
import { execSync } from 'node:child_process';
import axe from 'axe-core';
import { type Browser, chromium } from 'playwright-core';
import { test as base, expect } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';

/** For steps that also run in suites with a shorter default. */
const PATIENCE = { timeout: 30_000 };
const WIDE = { width: 1280, height: 800 };
/** A common desktop and a large phone. */
const SCREENSHOT_WIDTHS = [1440, 420];

export function launchChromium(flags: readonly string[] = []): Promise<Browser> {
  return chromium.launch({
    executablePath: process.env.CHROMIUM ?? String(execSync('command -v chromium')).trim(),
    args: ['--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1', ...flags],
  });
}

/** Runs in the page, whose view changes some time after its address. */
function trackRouting() {
  let shown = location.href;
  addEventListener('hashchange', ({ newURL }) =>
    setTimeout(() => {
      shown = newURL;
    }),
  );
  globalThis.isRouting = () => shown !== location.href;
}

/** Opens a page on which `follow` and `press` work. */
export async function openPage(browser: Browser, timezoneId = 'Europe/Stockholm') {
  const page = await browser.newPage({ viewport: WIDE, timezoneId });
  await page.addInitScript(trackRouting);
  return page;
}

export const test = base
  // biome-ignore lint/correctness/noEmptyPattern: Vitest reads a fixture's dependencies from this pattern.
  .extend('browser', { scope: 'file' }, async ({}, { onCleanup }) => {
    const browser = await launchChromium();
    onCleanup(() => browser.close());
    return browser;
  })
  .extend('url', async ({ task: _ }, { onCleanup }) => {
    const server = await startServer();
    onCleanup(server.close);
    return server.url;
  })
  .extend('varve', ({ url }) => connect({ url }))
  .extend('page', async ({ browser }, { onCleanup }) => {
    const page = await openPage(browser);
    const problems = [];
    page.on('pageerror', (error) => problems.push(error.message));
    page.on(
      'console',
      (line) => /Content.Security|Trusted/.test(line.text()) && problems.push(line.text()),
    );
    page.on(
      'request',
      (request) => !request.url().startsWith('http://127.0.0.1:') && problems.push(request.url()),
    );
    onCleanup(async () => {
      await page.close();
      expect(problems).toEqual([]);
    });
    return page;
  });

const routed = (page) => expect.poll(() => page.evaluate('isRouting()'), PATIENCE).toBe(false);

/** Waits for the view before and after the click, so that no step acts on the previous one. */
async function click(scope, role, name) {
  const target = scope.getByRole(role, { name, exact: true }).first();
  await target.waitFor();
  await routed(target.page());
  await target.click();
  await routed(target.page());
}

export const region = (page, name) => page.getByRole('region', { name, exact: true });
export const follow = (scope, name) => click(scope, 'link', name);
export const press = (scope, name) => click(scope, 'button', name);
export const textOf = (locator) => expect.poll(() => locator.innerText(), PATIENCE);

/** Opens an action's dialog, fills it in and confirms. */
export async function act(page, name, fields = {}) {
  await press(page, name);
  const dialog = page.getByRole('dialog');
  await dialog.waitFor();
  await expect.poll(() => dialog.getByText('Loading…').count(), PATIENCE).toBe(0);
  for (const [label, value] of Object.entries(fields)) {
    const input = dialog.getByLabel(label, { exact: true });
    if (!(await input.isVisible())) await dialog.getByText('More settings').click();
    const isSelect = await input.evaluate((element) => element.tagName === 'SELECT');
    await (isSelect ? input.selectOption(value) : input.fill(value));
  }
  await press(dialog, name === 'Edit' ? 'Save' : name);
}

/** Accepts the cautions of the open dialog, and presses its button again. */
export async function accept(page, name) {
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Go on anyway').check();
  await press(dialog, name);
}

/** Checks the view with axe, narrow and dark, then wide and light. Saves both, and the whole page, to the folder SCREENSHOTS, if set. */
export async function audit(page, name) {
  await page.locator('h1').waitFor();
  await expect.poll(() => page.getByText('Loading…').count(), PATIENCE).toBe(0);
  if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source);
  for (const [colorScheme, size] of [
    ['dark', { width: 375, height: 800 }],
    ['light', WIDE],
  ]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(size);
    const violations =
      await page.evaluate(`axe.run({ resultTypes: ['violations'] }).then(({ violations }) =>
      violations.map(({ id, nodes }) => id + ': ' + nodes[0].html))`);
    expect.soft(violations, `${name}, ${colorScheme}`).toEqual([]);
    expect.soft(await page.evaluate('document.documentElement.scrollWidth'), name).toBe(size.width);
    const hidden = await page.evaluate(`[...document.querySelectorAll('button')]
      .filter((one) => one.getBoundingClientRect().right > innerWidth).map((one) => one.textContent)`);
    expect.soft(hidden, `buttons off screen in ${name}`).toEqual([]);
    const folder = process.env.SCREENSHOTS;
    if (folder) await page.screenshot({ path: `${folder}/${name}-${colorScheme}.png` });
  }
  if (process.env.SCREENSHOTS) await saveWholePage(page, `${process.env.SCREENSHOTS}/${name}`);
}

async function saveWholePage(page, prefix: string): Promise<void> {
  for (const width of SCREENSHOT_WIDTHS) {
    await page.setViewportSize({ ...WIDE, width });
    await page.screenshot({ path: `${prefix}-${width}.png`, fullPage: true });
  }
  await page.setViewportSize(WIDE);
}

/** Answers in place of the service, which the client knows by this header. */
export function answer(route, json: object): Promise<void> {
  return route.fulfill({ json, headers: { 'x-request-id': 'test' } });
}
