/** Reads the service's own time from an SDK response, which the SDK's middleware does not type. */
import { asFields } from '../../../wire/fields.ts';

/** NaN if the response has no `Date`. */
export function dateOfResponse(response: unknown): number {
  const { date } = asFields(asFields(response)['headers']);
  return Date.parse(String(date));
}
