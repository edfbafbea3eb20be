/** Whose behaviour applies where LavinMQ and RabbitMQ disagree (SPEC AM18). */
export const DIALECTS = ['lavinmq', 'rabbitmq'] as const;

export type Dialect = (typeof DIALECTS)[number];
