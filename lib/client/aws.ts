/**
 * Optional entry point for deployments behind AWS IAM, with the AWS SDK's credential chain. This is the only client
 * module that imports packages.
 */
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import {
  loadConfig,
  NODE_REGION_CONFIG_FILE_OPTIONS,
  NODE_REGION_CONFIG_OPTIONS,
} from '@smithy/core/config';
import { type SigningOptions, signedFetch as signedWith } from './lambda.ts';

export type { SigningOptions };

/** A `fetch` that signs each request with Signature Version 4. Request bodies are buffered. */
export function signedFetch(options: SigningOptions = {}): typeof fetch {
  return signedWith(options, {
    credentials: defaultProvider(),
    region: loadConfig(
      { ...NODE_REGION_CONFIG_OPTIONS, default: '' },
      NODE_REGION_CONFIG_FILE_OPTIONS,
    ),
    remedy: 'set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
  });
}
