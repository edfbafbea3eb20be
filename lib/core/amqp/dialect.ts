/** Whose behaviour applies where LavinMQ and RabbitMQ disagree (SPEC AM18). */
export const DIALECTS = ['lavinmq', 'rabbitmq'] as const;

export type Dialect = (typeof DIALECTS)[number];

/** For the `gateway` field of a new queue, so that functions and other servers build its dead letters alike (SPEC DL4). */
export function dialectAttribute(dialect: Dialect | undefined): { readonly dialect?: Dialect } {
  return dialect === 'rabbitmq' ? { dialect } : {};
}
