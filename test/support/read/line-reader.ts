/** Reads a streaming body line by line, on demand. */

export interface LineReader {
  /** Returns the next line without its terminator, or undefined at the end of the body. */
  line(): Promise<string | undefined>;
  /** Disconnects, even while a read is pending. */
  cancel(): Promise<void>;
}

export function createLineReader(response: Response): LineReader {
  const reader = response.body?.getReader();
  if (reader === undefined) throw new Error('the answer has no body');
  const decoder = new TextDecoder();
  let text = '';
  return {
    async line() {
      for (let end = text.indexOf('\n'); ; end = text.indexOf('\n')) {
        if (end >= 0) {
          const line = text.slice(0, end);
          text = text.slice(end + 1);
          return line;
        }
        const { value, done } = await reader.read();
        if (!done) text += decoder.decode(value, { stream: true });
        else if (text === '') return undefined;
        else throw new Error(`the body ends inside a line: ${text}`);
      }
    },
    cancel: () => reader.cancel(),
  };
}
