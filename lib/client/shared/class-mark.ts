/** Lets `instanceof` work between copies of the client, such as the bundles of one Next.js application. */
import { asFields } from '../../wire/fields.ts';

/** A subclass keeps the ordinary check, unless it is marked too. `name` is explicit, because minifiers rename classes. */
export function markClass(marked: { readonly prototype: object }, name: string): void {
  const mark = Symbol.for(`varve.${name}`);
  Object.defineProperty(marked.prototype, mark, { value: true });
  Object.defineProperty(marked, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this === marked) return Reflect.get(asFields(value), mark) === true;
      return Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}
