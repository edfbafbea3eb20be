/** Applies the rule of core/emulator-url.ts during the deployment, because synthesis cannot tell the emulators apart. */
import { Fn } from 'aws-cdk-lib';
import { AWS_URL_ENDING, urlByPath } from '../core/emulator-url.ts';

/** For functions, which reach LocalStack at the URL that it reports. */
export function deployedUrlOnEmulator(endpoint: string, reported: string): string {
  const label = Fn.select(0, Fn.split('.', Fn.select(2, Fn.split('/', reported))));
  // A condition cannot read a resource. The second part is the path form only if `reported` has the ending.
  const choices = `${reported}${urlByPath(endpoint, label)}${AWS_URL_ENDING}${reported}`;
  return Fn.select(1, Fn.split(AWS_URL_ENDING, choices));
}
