/** AMQP reply codes, and the error that closes a channel or connection with one (SPEC AM4). */

const CHANNEL_CODES = {
  ACCESS_REFUSED: 403,
  NOT_FOUND: 404,
  RESOURCE_LOCKED: 405,
  PRECONDITION_FAILED: 406,
};
const CODES = {
  ...CHANNEL_CODES,
  CONNECTION_FORCED: 320,
  FRAME_ERROR: 501,
  SYNTAX_ERROR: 502,
  COMMAND_INVALID: 503,
  CHANNEL_ERROR: 504,
  UNEXPECTED_FRAME: 505,
  RESOURCE_ERROR: 506,
  NOT_ALLOWED: 530,
  NOT_IMPLEMENTED: 540,
  INTERNAL_ERROR: 541,
};

export class AmqpError extends Error {
  override readonly name = 'AmqpError';
  readonly code: number;
  readonly closesConnection: boolean;
  /** On a channel, the dialect decides what such an error closes. */
  readonly isUnsupported: boolean;

  constructor(reply: keyof typeof CODES, detail: string) {
    const text = `${reply} - ${detail}`;
    // A reply text has at most 255 bytes, and encodeInto never splits a character.
    super(text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(255)).read));
    this.code = CODES[reply];
    this.closesConnection = !(reply in CHANNEL_CODES);
    this.isUnsupported = reply === 'NOT_IMPLEMENTED';
  }
}

export function preconditionFailed(detail: string): AmqpError {
  return new AmqpError('PRECONDITION_FAILED', detail);
}
