/** The notice that slow calls hold up other keys. */
import { pushSlowKey } from '../../support/push/slow-tenant.ts';
import { region, test, textOf } from './browser.ts';

test('PU34: the overview names a slow key as text, and the settings', async ({
  page,
  url,
  varve,
}) => {
  await pushSlowKey(varve, '<b>acme</b>');

  await page.goto(url);

  await textOf(region(page, 'Needs attention')).toMatch(
    /slow calls hold up other keys.*"<b>acme<\/b>".*batch_size of 1/s,
  );
});
