/** The region in which a command looks for its `--stage`. */
import { S3Client } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { runCli } from '../support/cli.ts';
import { denied, ENDPOINT, fakeStage, xml } from './fake-account.ts';

const LIST = 'streams list';
const STATES = {
  present: () => ({ FunctionUrl: ENDPOINT, AuthType: 'NONE' }),
  absent: () => undefined,
  'without a URL': (path) => (path.endsWith('/url') ? undefined : {}),
  denied,
  failing: () => new Response('', { status: 400 }),
};

test.for([
  [LIST, 'absent', 'present', 'eu-west-1'],
  [LIST, 'denied', 'present', 'eu-west-1'],
  [LIST, 'present', 'present', 'us-east-1'],
  [LIST, 'without a URL', 'present', 'us-east-1'],
  [LIST, 'failing', 'present', 'us-east-1'],
  [`${LIST} --region us-east-1`, 'absent', 'present', 'us-east-1'],
  ['doctor', 'absent', 'present', 'eu-west-1'],
  ['doctor', 'absent', 'absent', 'us-east-1'],
  ['remove --yes', 'absent', 'present', 'us-east-1'],
])(
  'DR10: %s, with a stage %s in us-east-1 and %s in AWS_REGION, uses %s',
  async ([command, inDefault, inOwn, expected]) => {
    vi.stubEnv('AWS_PROFILE', undefined);
    vi.stubEnv('AWS_ACCESS_KEY_ID', 'a');
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'b');
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
    vi.spyOn(S3Client.prototype, 'send').mockRejectedValue(new Error('no bucket'));
    onTestFinished(() => vi.restoreAllMocks());
    let region: string | undefined;
    fakeStage((action, _, { headers }) => {
      if (action.endsWith('/v1/streams')) return { items: [] };
      if (action === 'GetCallerIdentity') return xml({ Account: '123456789012' });
      if (!action.includes('/functions/')) return undefined;
      region = headers.get('authorization').split('/')[2];
      return STATES[region === 'us-east-1' ? inDefault : inOwn](action);
    });

    const { err } = await runCli(`${command} --stage prod`, {
      env: { AWS_ENDPOINT_URL: ENDPOINT, AWS_REGION: 'eu-west-1' },
    });

    expect(region ?? 'us-east-1').toBe(expected);
    expect(err.includes('using varve-prod in eu-west-1')).toBe(expected === 'eu-west-1');
    expect(err.includes('using varve-prod in us-east-1, although AWS_REGION is eu-west-1')).toBe(
      expected === 'us-east-1',
    );
  },
);
