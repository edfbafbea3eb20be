/** Decides which start a new consumer stores before its first message, in the client and over AMQP (SPEC C10). */

/**
 * Whether a restart could resolve the position to a later offset, and so skip messages. `from` is `resolved.from`.
 * A start past the end is probably a mistake, and storing it would override the correction.
 */
export function isRelativeStart(from: string, isPastEnd: boolean): boolean {
  return !isPastEnd && !/^(?:stored|first|[0-9]+)$/.test(from);
}

/** For a reader that commits every page, and so stores even a start past the end. */
export function storedEndWarning(consumer: string, next: number): string {
  return `consumer ${JSON.stringify(consumer)} stores offset ${next}, the end of the stream, so a corrected start will have no effect; to read earlier messages, move it with "varve consumers seek" or consumer.set()`;
}
