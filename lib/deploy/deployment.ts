/** What a deployment consists of, from flags that have passed every check that needs no account (SPEC DR10, DR14). */

import { chooseRegion } from './stage/choose-region.ts';
import { checkStageName } from './stage/stage.ts';
import {
  checkKeys,
  type ResolvedSettings,
  resolveSettings,
  type SettingOptions,
} from './stages-file.ts';

/** serverless.yml reads these fields from infra/settings.cjs. */
export interface Deployment extends Pick<ResolvedSettings, 'settings' | 'stated'> {
  readonly region: string;
}

export interface DeploymentOptions extends SettingOptions {
  readonly region?: string | undefined;
}

export async function resolveDeployment(
  options: DeploymentOptions,
  env: NodeJS.ProcessEnv,
): Promise<Deployment> {
  const { settings, stated } = resolveSettings(options);
  await checkKeys(settings);
  const region = await chooseRegion(env, options);
  checkStageName(options.stage, region);
  return { region, settings, stated };
}
