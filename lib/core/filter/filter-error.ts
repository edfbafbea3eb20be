/** An error in a filter. The parser throws it internally and returns it as a value (SPEC F8). */
import { quote } from '../quote.ts';

export class FilterError extends Error {
  override readonly name = 'FilterError';
  /** The field path, such as `filter[1].geo-bbox.min_lat`. */
  readonly path: string;

  constructor(path: string, reason: string) {
    super(`${path}: ${reason}`);
    this.path = path;
  }
}

/** Quotes unusual names so that client input cannot break or bloat the message. */
export function fieldPath(path: string, name: string): string {
  return /^[\w-]{1,64}$/.test(name) ? `${path}.${name}` : `${path}[${quote(name)}]`;
}
