/** Recognizes a handler's context where a program passes it on as options, for the sake of its signal. */

/** The signal survives a spread of the context, and adds no field that a program could see. */
const signals = new WeakSet<object>();

export function handlerContext(
  signal: AbortSignal,
  group: string | undefined,
): { readonly signal: AbortSignal; readonly group: string | undefined } {
  signals.add(signal);
  return { signal, group };
}

export function isContextField(options: object, name: string): boolean {
  return name === 'group' && signals.has(Reflect.get(options, 'signal'));
}
