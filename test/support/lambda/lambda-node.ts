/** The Node of the stage's runtime, which is older than the one that runs the tests. */
import { join } from 'node:path';
import process from 'node:process';
import { cached } from '../../../lib/system/tools.ts';

/** Returns the path of its program. */
export async function lambdaNode(): Promise<string> {
  const { platform, arch } = process;
  const prefix = platform === 'darwin' && arch === 'arm64' ? 'node-bin' : 'node';
  const folder = await cached(
    `${prefix}-${platform}-${arch}`,
    '24.21.0',
    'the functions run on Node 24',
  );
  return join(folder, 'bin', 'node');
}
