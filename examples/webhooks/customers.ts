/** Stands in for your table of customers. All of them are served by mock-customers.ts. */
import { createHash } from 'node:crypto';
import process from 'node:process';

export interface Endpoint {
  readonly url: string;
  readonly secret: string;
}

export const MOCK_URL = process.env['CUSTOMERS_URL'] ?? 'http://127.0.0.1:4700';

/**
 * A URL that a customer gave you must be checked before it is called, or the customer can make you call your own
 * network. See "Before real customers" in README.md. Real secrets must be random, unlike these.
 */
export function endpointOf(customer: string): Endpoint {
  return {
    url: `${MOCK_URL}/${encodeURIComponent(customer)}`,
    secret: `whsec_${createHash('sha256').update(customer).digest('base64')}`,
  };
}
