/** The osls plugin on the stage `prod`, without osls. */
import { vi } from 'vitest';
import { DeployPlugin } from '../../lib/deploy/deploy-plugin.ts';
import { resolveSettings } from '../../lib/deploy/stages-file.ts';

export function pluginWith(param: Record<string, string>) {
  const serverless = {
    service: { custom: resolveSettings({ stage: 'prod', param }) },
    classes: { Error },
    configSchemaHandler: { schema: { definitions: { awsLambdaRuntime: { enum: [] } } } },
  };
  const notice = vi.fn();
  const { hooks } = new DeployPlugin(serverless, {}, { log: { notice } });
  return { hooks, notices: () => notice.mock.calls.flat() };
}
