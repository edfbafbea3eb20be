/** The `auto_express` setting: what uses express storage while it is busy (SPEC T19). */

/** `true` covers queues, and `all` also streams. */
export const AUTO_EXPRESS_VALUES = [true, false, 'all'] as const;
export type AutoExpress = (typeof AUTO_EXPRESS_VALUES)[number];

export function allowsAutoExpress(setting: AutoExpress, isQueue: boolean): boolean {
  return setting === 'all' || (setting && isQueue);
}
