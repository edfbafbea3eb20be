/** Counts the accepted rows whose own delivery time had passed, by this machine's clock (SPEC L30). */
import type { Send } from '../shared/upload.ts';

export class PastTimes {
  #count = 0;
  #first: number | undefined;

  counting(send: Send): Send {
    return async (lines) => {
      const nowMs = Date.now();
      const totals = await send(lines);
      const past = lines.filter(({ message }) => Date.parse(String(message.deliverAt)) <= nowMs);
      this.#count += past.length;
      this.#first ??= past[0]?.number;
      return totals;
    };
  }

  report(unit: string, warn: (message: string) => void): void {
    if (this.#count === 0) return;
    warn(
      `--deliver-at-field is in the past in ${this.#count} ${unit}${this.#count === 1 ? '' : 's'}, first in ${unit} ${this.#first}; such a message is delivered at once, unless it is a duplicate`,
    );
  }
}
