/** Sizes the pages of `consume` by its loop's pace, because a crash repeats the whole page (SPEC LR54). */

import { nextBatchSize } from '../../wire/batch-size.ts';
import {
  READ_BYTES_DEFAULT,
  READ_LIMIT_DEFAULT,
  READ_LIMIT_MAX,
} from '../../wire/request-limits.ts';
import { type Page, type PageQuery, sentBytes } from './page.ts';
import { isSmallFunction } from './small-function.ts';

const LIMITS = { targetMs: 1_000, sizeMax: READ_LIMIT_MAX };

interface SetSizes {
  readonly pageMessages?: number;
  readonly pageBytes?: number;
}

export class ConsumerPageSize {
  readonly #isFixed: boolean;
  #size = 0;

  constructor({ pageMessages, pageBytes }: SetSizes) {
    this.#isFixed = (pageMessages ?? pageBytes) !== undefined || isSmallFunction();
  }

  /** The bounds of the page after one that took the loop `elapsedMs`. Empty unless that page is to be larger than the default. */
  after(page: Page, elapsedMs: number): Pick<PageQuery, 'limit' | 'isLarge'> {
    const { count, isUpToDate } = page;
    this.#size = nextBatchSize(this.#size, { finished: count, elapsedMs }, LIMITS);
    // A page of large messages is full before it has the default number.
    const defaultSize = Math.min(
      (count * READ_BYTES_DEFAULT) / sentBytes(page),
      READ_LIMIT_DEFAULT,
    );
    const isGrown = count > 0 && this.#size >= defaultSize;
    return isGrown && !isUpToDate && !this.#isFixed ? { limit: this.#size, isLarge: true } : {};
  }
}
