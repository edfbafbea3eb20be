/**
 * Where an emulator serves a Function URL. ministack reports a host name of AWS, which does not lead to it, and takes
 * that name's first label in a path. LocalStack reports a name of its own, and routes by that name.
 */

export const AWS_URL_ENDING = '.on.aws/';

export function urlByPath(endpoint: string, label: string): string {
  return `${endpoint.replace(/\/$/, '')}/_aws/lambda-url/${label}`;
}

/** For a caller that reaches the emulator at `endpoint`. */
export function urlOnEmulator(endpoint: string, reported: string): string {
  const { hostname, href } = new URL(reported);
  const [label = '', service] = hostname.split('.');
  const isOwnName = service === 'lambda-url' && !href.endsWith(AWS_URL_ENDING);
  if (!isOwnName) return urlByPath(endpoint, label);
  // LocalStack reports the port inside its container, which Docker can publish as another.
  return Object.assign(new URL(endpoint), { hostname }).origin;
}
