/** A stage on an emulator of its own, which enforces IAM. Its scheduled functions run only when a test invokes them. */
import { EventBridge } from '@aws-sdk/client-eventbridge';
import { Lambda } from '@aws-sdk/client-lambda';
import { osls, ownerOf, STACK } from '../../../../scripts/local/deploy.ts';
import type { Emulator } from '../../../../scripts/local/emulator.ts';
import { describeStage, type Stage } from '../stage.ts';

export interface OwnStage extends Stage {
  readonly lambda: Lambda;
  /** Also replaces the function's instances. */
  setVariables(name: string, variables: Record<string, string>): Promise<void>;
}

export async function deployOwnStage(emulator: Emulator): Promise<OwnStage> {
  const endpoint = emulator.url;
  await osls(['deploy'], endpoint);
  const events = new EventBridge(ownerOf(endpoint));
  const { Rules = [] } = await events.listRules({});
  for (const { Name } of Rules) await events.disableRule({ Name });
  const lambda = new Lambda(ownerOf(endpoint));

  async function setVariables(name: string, variables: Record<string, string>): Promise<void> {
    const FunctionName = `${STACK}-${name}`;
    const { Environment } = await lambda.getFunctionConfiguration({ FunctionName });
    const Variables = { ...Environment?.Variables, ...variables };
    await lambda.updateFunctionConfiguration({ FunctionName, Environment: { Variables } });
  }

  await setVariables('api', { VARVE_DELIVER_FUNCTION: '' });
  return { ...(await describeStage(emulator)), lambda, setVariables };
}
