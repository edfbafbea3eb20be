/** Runs the page of the feed recipe on another origin, with a token that views one key. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { build } from 'esbuild';
import { expect, onTestFinished } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { sign, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { readSource } from '../../tidy/source-files.ts';
import { accept, act, test, textOf } from './browser.ts';

const [, SCOPE, RECIPE] = /## A feed for each user.*?--scope '(.*?)'.*?```js\n(.*?)```/s.exec(
  readSource('docs/recipes.md').text,
);

async function servePage() {
  const contents = `import { connect } from './lib/client/connect.ts';
    const { url, token, user } = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
    const show = (event) => document.body.append(event);
    window.varve = connect({ url, token });
    ${RECIPE}`;
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: '.' },
    bundle: true,
    format: 'esm',
    write: false,
  });
  const site = createServer((_, response) =>
    response
      .setHeader('content-type', 'text/html; charset=utf-8')
      .end(`<script type="module">${outputFiles[0].text}</script>`),
  );
  await once(site.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void site.close());
  return `http://127.0.0.1:${site.address().port}`;
}

test("A18: a page follows one user's events across a reload, and is refused everything else", async ({
  page,
}) => {
  const origin = await servePage();
  await using server = await startServer({ env: TOKEN_SETTINGS, args: ['--cors-origin', origin] });
  const { url } = server;
  const feed = connect({
    url,
    token: await sign({ scope: 'configure:*/* write:*/* read:*/*' }),
  }).stream('feed');
  const publish = (number) =>
    feed.publish(
      ['bob', 'ada', 'adam'].map((key) => ({ key, json: `${key}${number};` })),
      { create: true },
    );
  const body = page.locator('body');
  await publish(1);
  await feed.group('billing').create({ start: 'first' });

  await page.goto(
    `${origin}/#${new URLSearchParams({ url, user: 'ada', token: await sign({ scope: SCOPE }) })}`,
  );
  await textOf(body).toBe('ada1;');
  await publish(2);
  await textOf(body).toBe('ada1;ada2;');
  // Between the end of the old page and the first read of the new one.
  await page.route(/\/messages/, (route) => publish(3).then(() => route.continue()), { times: 1 });
  await page.reload();
  await textOf(body).toBe('ada3;');
  await publish(4);
  await textOf(body).toBe('ada3;ada4;');

  for (const call of [
    "stream('feed').follow({ key: 'bob' }).next()",
    "stream('feed').read().next()",
    "stream('other').read({ key: 'ada' }).next()",
    "stream('feed').read({ key: 'ada', consumer: 'c', commit: 1 }).next()",
    "stream('feed').group('billing').work(() => {})",
    "stream('feed').publish({ key: 'ada', text: 'a' })",
    "stream('feed').readPlan()",
    "stream('feed').describe()",
    "stream('feed').purge()",
    "stream('feed').delete()",
  ])
    expect(await page.evaluate(`varve.${call}.catch((error) => error.status)`), call).toBe(403);
  expect((await feed.group('billing').info()).lag.messages).toBe(12);

  // The new stream grows past the saved offset.
  const address = page.url();
  await page.goto('about:blank');
  await feed.delete();
  for (const number of [5, 6, 7, 8, 9]) await publish(number);
  await page.goto(address);
  await textOf(body).toBe('ada5;ada6;ada7;ada8;ada9;');
});

test("SS11: the console changes a super stream's retention", async ({ page, url, varve }) => {
  await varve.superStream('clicks').declare({ partitions: 2, maxAge: '1D', consumerLimit: 5 });
  await page.goto(`${url}/#/super-streams/clicks/settings`);
  await act(page, 'Edit settings', { 'Max age': '7D' });
  await expect
    .poll(async () => (await varve.stream('clicks-1').describe()).settings.max_age)
    .toBe('7D');
});

test('T3: the console shows the warning about a small limit', async ({ page, url, varve }) => {
  await varve.superStream('clicks').declare({ partitions: 2 });
  await page.goto(`${url}/#/super-streams/clicks/settings`);
  await act(page, 'Edit settings', { 'Max length': '10' });
  await accept(page, 'Edit settings');
  await textOf(page.locator('body')).toContain('max_length 10 is far below one segment');
});
