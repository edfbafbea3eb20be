/** DynamoDB's response to an invalid request. It always indicates a bug in the caller. */
export class ValidationException extends Error {
  override readonly name = 'ValidationException';
}
