/** Compares a deployment with the stack in the account, and stops one that a forgotten flag or file could explain. */

import { UsageError } from '../../core/usage-error.ts';
import type { Deployment } from '../deployment.ts';
import { DEFAULT_SETTINGS } from '../stage-settings.ts';
import { removedSettings } from './removed-settings.ts';
import { CODE_BUCKET, type Stage } from './stage.ts';

export interface Confirmation extends Pick<Deployment, 'settings' | 'stated'> {
  /** The value of `--region`. */
  readonly region?: string | undefined;
  readonly yes?: boolean | undefined;
}

export interface Operator {
  warn(line: string): void;
  /** Rejects unless the answer is yes. Undefined without a terminal. */
  readonly ask: ((question: string) => Promise<void>) | undefined;
}

/** SPEC DR15, DR16, DR20 and DR21. */
export async function confirmDeployment(
  stage: Stage,
  confirmation: Confirmation,
  operator: Operator,
): Promise<void> {
  const { region, endpoint } = stage.account;
  const { runtime } = confirmation.settings;
  if (runtime !== DEFAULT_SETTINGS.runtime && endpoint === undefined)
    throw new UsageError(
      `runtime: ${runtime} is only a label for emulators; set AWS_ENDPOINT_URL, or for AWS use a stage without that setting`,
    );
  const where = `${stage.name} in account ${stage.accountId} in ${region}`;
  const template = await stage.template();
  if (Object.keys(template.Resources).length > 0 && !template.Resources[CODE_BUCKET])
    throw new UsageError(
      `another tool deployed the stack ${where}; update it with that tool, from CDK or a new varve template, or choose another --stage`,
    );
  const ask = confirmation.yes ? undefined : operator.ask;
  if (template.Resources['ApiLambdaFunction'] === undefined) {
    if (confirmation.region !== undefined) return;
    if (ask) return await ask(`Create ${where}?`);
    throw new UsageError(`this would create ${where}; to do that, add --region ${region}`);
  }
  const removed = removedSettings(template, confirmation);
  if (removed.length === 0) return;
  operator.warn(`this deployment removes settings of ${where}:`);
  for (const setting of removed) operator.warn(`  ${setting}`);
  if (ask) return await ask(`Remove these settings from ${stage.name}?`);
  if (!confirmation.yes)
    throw new UsageError(
      'nothing was deployed; keep these settings with --stages or --param, or add --yes to remove them',
    );
}
