/** Classifies host names, to decide which requests get an AWS signature. */

/** The source of a pattern for a region's name. */
export const REGION = '[a-z]+(?:-[a-z]+)+-[0-9]+';

const AWS_HOST =
  /\.(lambda-url|execute-api)\.([a-z0-9-]+)\.(?:on\.aws|(?:on\.)?amazon(?:aws|webservices)\.(?:com|com\.cn|eu))$/;

/** Undefined unless the name ends in a domain of AWS. */
export function awsServiceOf(hostname: string): string | undefined {
  return AWS_HOST.exec(hostname)?.[1]?.replace('-url', '');
}

/** Whether to sign without being asked. Anyone can own a bucket at `mine.execute-api.s3.amazonaws.com`. */
export function isAwsEndpoint({ protocol, hostname }: URL): boolean {
  const label = AWS_HOST.exec(hostname)?.[2] ?? '';
  return protocol === 'https:' && new RegExp(`^${REGION}$`).test(label);
}

export function isLoopback(hostname: string): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(hostname);
}
