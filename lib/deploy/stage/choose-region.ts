/** Where a command acts on AWS (SPEC DR10). */

import { loadConfig, NODE_REGION_CONFIG_FILE_OPTIONS } from '@smithy/core/config';
import { UsageError } from '../../core/usage-error.ts';

interface Named {
  /** The value of `--region`. */
  readonly region?: string | undefined;
  readonly stage?: string | undefined;
}

export async function chooseRegion(env: NodeJS.ProcessEnv, named: Named): Promise<string> {
  const region = await findRegion(env, named);
  if (region !== undefined) return region;
  throw new UsageError(
    `no AWS region is configured; add --region, set AWS_REGION, or give the profile ${profileOf(env)} a region`,
  );
}

/**
 * Every command that acts on AWS starts here. It takes the region in the order of the AWS CLI, and ensures that osls
 * would choose the same credentials as the SDK's chain.
 */
export async function findRegion(
  env: NodeJS.ProcessEnv,
  { region, stage }: Named = {},
): Promise<string | undefined> {
  const variable = otherCredentials(env, stage);
  if (variable !== undefined)
    throw new UsageError(
      `${variable} would choose the account for only some commands; unset it, and set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
    );
  if (region !== undefined) return region;
  const configured = await loadConfig(
    {
      environmentVariableSelector: () =>
        env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || undefined,
      configFileSelector: (settings) => settings['region'],
      default: '',
    },
    { ...NODE_REGION_CONFIG_FILE_OPTIONS, profile: profileOf(env) },
  )();
  return configured || undefined;
}

function profileOf(env: NodeJS.ProcessEnv): string {
  return env['AWS_PROFILE'] || env['AWS_DEFAULT_PROFILE'] || 'default';
}

/** Returns a variable that osls would follow to other credentials, and that the SDK does not read. */
function otherCredentials(env: NodeJS.ProcessEnv, stage: string | undefined): string | undefined {
  const { AWS_PROFILE: profile, AWS_ACCESS_KEY_ID: key } = env;
  const differs = (name: string, used: string | undefined): boolean =>
    Boolean(env[name]) && env[name] !== used;
  if (stage !== undefined) {
    const prefix = `AWS_${stage.toUpperCase()}`;
    if (differs(`${prefix}_PROFILE`, profile)) return `${prefix}_PROFILE`;
    if (differs(`${prefix}_ACCESS_KEY_ID`, profile ? undefined : key))
      return `${prefix}_ACCESS_KEY_ID`;
  }
  const usesDefault = !profile && !key;
  return usesDefault && differs('AWS_DEFAULT_PROFILE', 'default')
    ? 'AWS_DEFAULT_PROFILE'
    : undefined;
}
