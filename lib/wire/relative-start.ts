/** Decides which start a new consumer stores before its first message, in the client and over AMQP (SPEC C10). */

/** Whether a restart could resolve the position to a later offset, and so skip messages. `from` is `resolved.from`. */
export function isRelativeStart(from: string, isClamped: boolean): boolean {
  return from !== 'stored' && (isClamped || !/^(?:first|[0-9]+)$/.test(from));
}
