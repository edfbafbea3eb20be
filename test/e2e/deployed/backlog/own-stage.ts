/** A stage on an emulator of its own, which enforces IAM. Its scheduled functions run only when a test invokes them. */
import { EventBridge } from '@aws-sdk/client-eventbridge';
import { Lambda } from '@aws-sdk/client-lambda';
import { Account } from '../../../../lib/cli/stage/account.ts';
import { Stage as CheckedStage } from '../../../../lib/cli/stage/stage.ts';
import {
  OWNER,
  osls,
  ownerEnvironment,
  ownerOf,
  REGION,
  STACK,
} from '../../../../scripts/local/deploy.ts';
import { describeStage, type Stage } from '../stage.ts';

export type LogLine = Record<string, unknown>;

export interface OwnStage extends Stage {
  readonly lambda: Lambda;
  /** Also replaces the function's instances. */
  setVariables(name: string, variables: Record<string, string>): Promise<void>;
  /** Varve's own lines, from invocations that have ended. */
  logged(name: string, sinceMs: number): Promise<LogLine[]>;
}

export async function deployOwnStage(endpoint: string): Promise<OwnStage> {
  await osls(['deploy'], endpoint);
  const events = new EventBridge(ownerOf(endpoint));
  const { Rules = [] } = await events.listRules({});
  for (const { Name } of Rules) await events.disableRule({ Name });
  const lambda = new Lambda(ownerOf(endpoint));
  const account = new Account(REGION, ownerEnvironment(endpoint), async () => OWNER);
  const checked = new CheckedStage(account, await account.id(), 'local');

  async function setVariables(name: string, variables: Record<string, string>): Promise<void> {
    const FunctionName = `${STACK}-${name}`;
    const { Environment } = await lambda.getFunctionConfiguration({ FunctionName });
    const Variables = { ...Environment?.Variables, ...variables };
    await lambda.updateFunctionConfiguration({ FunctionName, Environment: { Variables } });
  }

  async function logged(name: string, sinceMs: number): Promise<LogLine[]> {
    const lines = await checked.logged(`${STACK}-${name}`, undefined, sinceMs);
    return lines
      .flatMap(({ message }) => message.match(/\{"level".*/g) ?? [])
      .map((text) => JSON.parse(text));
  }

  await setVariables('api', { VARVE_DELIVER_FUNCTION: '' });
  return { ...(await describeStage(endpoint)), lambda, setVariables, logged };
}
