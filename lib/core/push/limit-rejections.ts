/** Limits the different rejections of one call, each of which is a settlement, and keeps the details that fit (SPEC PU19). */

import { RELEASE, type Rejection } from '../groups/fail-delivery.ts';

/** The most different rejections of one call. Each is a nack of its own, so this bounds the call's writes. */
export const PUSH_REJECTIONS_MAX = 16;

export interface Rejected {
  readonly offset: number;
  readonly rejection: Rejection;
  /** Whether the message dies of this rejection, so that no later attempt can give its reason. */
  readonly isDying: boolean;
}

type Form = (rejection: Rejection) => Rejection;

/** Messages with equal rejections, and the form of it that is recorded. */
interface Kind {
  readonly messages: readonly Rejected[];
  form: Form;
}

const whole: Form = (rejection) => rejection;
const withoutReason: Form = (rejection) =>
  rejection === RELEASE ? rejection : { ...rejection, reason: '' };
const withoutDetails: Form = (rejection) => {
  const { error, ...rest } = withoutReason(rejection);
  if (!error?.type) return withoutReason(rejection);
  const { type, ...untyped } = error;
  return Object.keys(untyped).length > 0 ? { ...rest, error: untyped } : rest;
};

/**
 * Drops details until the rejections have few enough forms. Dying messages keep their error types and then their
 * reasons, before the others do.
 */
export function limitRejections(rejected: readonly Rejected[]): readonly Rejected[] {
  const alike = Map.groupBy(rejected, ({ rejection }) => JSON.stringify(rejection));
  if (alike.size <= PUSH_REJECTIONS_MAX) return rejected;
  const kinds = [...alike.values()].map((messages): Kind => ({ messages, form: withoutDetails }));
  const writes = new Writes(kinds);
  const isDying = ({ messages }: Kind): boolean => messages.some((one) => one.isDying);
  for (const some of [kinds.filter(isDying), kinds.filter((kind) => !isDying(kind))])
    for (const form of [withoutReason, whole]) for (const kind of some) writes.restore(kind, form);
  return kinds.flatMap(({ messages, form }) =>
    messages.map((one) => ({ ...one, rejection: form(one.rejection) })),
  );
}

function textOf({ messages: [first] }: Kind, form: Form): string {
  return JSON.stringify(first && form(first.rejection));
}

class Writes {
  /** The number of kinds that share each write. */
  readonly #shares = new Map<string, number>();

  constructor(kinds: readonly Kind[]) {
    for (const kind of kinds) this.#count(textOf(kind, kind.form), 1);
  }

  /** Gives the kind this form, unless that adds a write beyond the limit. */
  restore(kind: Kind, form: Form): void {
    const before = textOf(kind, kind.form);
    const after = textOf(kind, form);
    const isFree = this.#shares.get(before) === 1 || this.#shares.has(after);
    if (!isFree && this.#shares.size >= PUSH_REJECTIONS_MAX) return;
    this.#count(before, -1);
    this.#count(after, 1);
    kind.form = form;
  }

  #count(text: string, change: number): void {
    const share = (this.#shares.get(text) ?? 0) + change;
    if (share === 0) this.#shares.delete(text);
    else this.#shares.set(text, share);
  }
}
