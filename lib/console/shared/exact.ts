/** Loads descriptions for display with every digit of their numbers, which the client rounds. */
import type { Binding, Client } from '../../client/connect.ts';
import { parseJson } from './format.ts';
import { clientWith } from './session.ts';

/** The body of the last response. A number that would be rounded is raw JSON. */
export async function exactBody<Body>(request: (own: Client) => Promise<unknown>): Promise<Body> {
  let latest = '';
  await request(
    clientWith(
      () => {},
      async (response) => {
        latest = await response.clone().text();
      },
    ),
  );
  return parseJson('The response', latest);
}

/** For a `limit` that fits one page. */
export async function* exactBindings(
  exchange: string,
  options: { readonly limit: number },
): AsyncGenerator<Binding> {
  const { items } = await exactBody<{ items: Binding[] }>((own) =>
    Array.fromAsync(own.exchange(exchange).bindings(options)),
  );
  yield* items;
}
