/** The `auto_express` setting: what uses express storage while it is in use (SPEC T19). */
import { quote } from '../quote.ts';

/** `true` covers queues, and `all` also streams. */
export const AUTO_EXPRESS_VALUES = [true, false, 'all'] as const;
export type AutoExpress = (typeof AUTO_EXPRESS_VALUES)[number];

export function allowsAutoExpress(setting: AutoExpress, isQueue: boolean): boolean {
  return setting === 'all' || (setting && isQueue);
}

/** `name` is the setting as the user wrote it. */
export function parseAutoExpress(
  name: string,
  text: string,
):
  | { readonly kind: 'ok'; readonly value: AutoExpress }
  | { readonly kind: 'reject'; readonly reason: string } {
  const value = AUTO_EXPRESS_VALUES.find((one) => String(one) === text);
  if (value !== undefined) return { kind: 'ok', value };
  return { kind: 'reject', reason: `${name} must be true, false or all, not ${quote(text)}` };
}

/** An on-demand table has 0 write units. */
export function capacityWarning(
  setting: unknown,
  writeUnits: unknown,
): { readonly detail: string; readonly fix: string } | undefined {
  const units = Number(writeUnits);
  if (setting !== 'all' || !(units > 0)) return undefined;
  return {
    detail: `with auto_express: all, busy streams use several times as many write units, and publishes can fail beyond the table's ${units} a second`,
    fix: 'use an on-demand table, set auto_express to true (the parameter AutoExpress in CDK or a template), or size the table with varve cost --auto-express all --provisioned',
  };
}
