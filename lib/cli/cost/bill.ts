/** A monthly bill from any provider. */
import type { PriceSource } from './prices.ts';

export interface BillLine {
  readonly label: string;
  readonly quantity: number;
  readonly usd: number;
}

export interface Bill {
  readonly name: string;
  readonly source: PriceSource;
  readonly lines: readonly BillLine[];
  readonly usd: number;
  /** Assumptions and omissions. */
  readonly note?: string;
}

export function billOf({ lines, ...rest }: Omit<Bill, 'usd'>): Bill {
  return { ...rest, lines, usd: lines.reduce((sum, { usd }) => sum + usd, 0) };
}

export function line(label: string, quantity: number, price: number): BillLine {
  return { label, quantity, usd: quantity * price };
}
