/** Whose behaviour applies where LavinMQ and RabbitMQ disagree (SPEC AM17). */
export const DIALECTS = ['lavinmq', 'rabbitmq'] as const;

export type Dialect = (typeof DIALECTS)[number];
