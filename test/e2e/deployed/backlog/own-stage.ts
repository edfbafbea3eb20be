/** A stage on an emulator of its own, which enforces IAM. Its scheduled functions run only when a test invokes them. */
import { EventBridge } from '@aws-sdk/client-eventbridge';
import { Lambda, TooManyRequestsException } from '@aws-sdk/client-lambda';
import { osls, ownerOf, STACK } from '../../../../scripts/local/deploy.ts';
import type { Emulator } from '../../../../scripts/local/emulator.ts';
import { repeat } from '../../../support/groups/flights-behind-limit.ts';
import { describeStage, type Stage } from '../stage.ts';

export interface OwnStage extends Stage {
  readonly lambda: Lambda;
  /** Also replaces the function's instances. */
  setVariables(name: string, variables: Record<string, string>): Promise<void>;
  /** Invokes `maintain` and `deliver` again and again. Returns the function that stops them. */
  runSchedules(): () => Promise<unknown>;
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

  function runSchedules(): () => Promise<unknown> {
    const stops = ['maintain', 'deliver'].map((name) =>
      repeat(() => lambda.invoke({ FunctionName: `${STACK}-${name}` }).catch(ignoreThrottling)),
    );
    return () => Promise.all(stops.map((stop) => stop()));
  }

  await setVariables('api', { VARVE_DELIVER_FUNCTION: '' });
  return { ...(await describeStage(emulator)), lambda, setVariables, runSchedules };
}

/** Workers can fill the emulator's few instances. AWS would retry a scheduled invocation then. */
function ignoreThrottling(error: unknown): void {
  if (!(error instanceof TooManyRequestsException)) throw error;
}
