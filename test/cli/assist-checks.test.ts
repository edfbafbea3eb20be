/** What `varve doctor` says about `assist`, also on a stage of a release without it. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { wiringChecks } from '../../lib/deploy/stage/wiring-checks.ts';
import { denied, fakeStage, xml } from './fake-account.ts';

interface StageState {
  /** Of 0.6.0, with credentials that may read only that release's functions. */
  readonly isOlder?: boolean;
  readonly deleted?: string;
  readonly reserved?: number;
  /** A caller and the function that it may not invoke. */
  readonly forbidden?: string;
}

function describeFunction(name: string, { isOlder, deleted, reserved }: StageState) {
  if (name === deleted) return undefined;
  if (name === 'assist' && isOlder) return denied();
  const isCaller = !isOlder && ['deliver', 'maintain'].includes(name);
  const Variables = isCaller ? { VARVE_ASSIST_FUNCTION: 'varve-prod-assist' } : {};
  return {
    Configuration: { Role: name, Environment: { Variables } },
    Concurrency: { ReservedConcurrentExecutions: name === 'assist' ? reserved : undefined },
  };
}

function findingsOf(state: StageState) {
  const stage = fakeStage((action, input) => {
    const name = /functions\/varve-prod-(\w+)$/.exec(action)?.[1];
    if (name) return describeFunction(name, state);
    if (action !== 'SimulatePrincipalPolicy') return undefined;
    const call = `${input.PolicySourceArn} ${input['ResourceArns.member.1'].split('-').at(-1)}`;
    return xml({ EvalDecision: call === state.forbidden ? 'implicitDeny' : 'allowed' });
  });
  return Array.fromAsync(wiringChecks(stage));
}

async function statusesOf(state: StageState): Promise<Record<string, string>> {
  const findings = await findingsOf(state);
  return Object.fromEntries(findings.map(({ name, status }) => [name, status]));
}

test.each<[StageState, string, string]>([
  [{}, 'passed', 'passed'],
  [{ isOlder: true, forbidden: 'maintain assist' }, 'passed', 'passed'],
  [{ reserved: 0 }, 'warning', 'passed'],
  [{ reserved: 4 }, 'passed', 'passed'],
  [{ deleted: 'assist' }, 'failed', 'not_run'],
  [{ forbidden: 'maintain assist' }, 'passed', 'failed'],
  [{ forbidden: 'deliver assist' }, 'passed', 'failed'],
  [{ forbidden: 'assist push' }, 'passed', 'failed'],
])('DR1: with %j, assist is %s and sharing is %s', async (state, assist, sharing) => {
  expect(await statusesOf(state)).toMatchObject({
    'function assist': assist,
    'sharing work': sharing,
    'waking push': 'passed',
  });
});

test.each([{ isOlder: true }, { reserved: 0 }])(
  "DR1: with %j, it states the manual's ceiling of a stage without assist",
  async (state) => {
    const [, ceiling] = /(\d+) \[without `assist`\]/.exec(readFileSync('docs/capacity.md', 'utf8'));
    const { detail } = (await findingsOf(state)).find(({ name }) => name === 'function assist');

    expect(detail).toContain(`${ceiling} publishes a second`);
  },
);
