/** The message of a `raw` call, which does not carry the message's headers (SPEC LR37). */
import type { JsonMembers } from '../shared/message.ts';
import { Nack } from '../work/nack.ts';
import { DeliveredMessage } from '../work/received.ts';

export const HEADERS_NOT_SENT =
  "the handler reads the message's headers, which the format raw does not send; give the push target format: 'batch'";

/** Stops a handler that would act on missing headers. */
export class RawMessage extends DeliveredMessage {
  #wereHeadersRead = false;

  /** Stays true if the handler catches the error. */
  get wereHeadersRead(): boolean {
    return this.#wereHeadersRead;
  }

  override get headers(): JsonMembers {
    return this.#refuse();
  }

  override get headersText(): string {
    return this.#refuse();
  }

  #refuse(): never {
    this.#wereHeadersRead = true;
    throw new Nack(HEADERS_NOT_SENT);
  }
}
