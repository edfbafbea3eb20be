/** The data folder cannot be used. The message is one line stating the problem and the fix. */

export class FolderError extends Error {
  override readonly name = 'FolderError';
}
