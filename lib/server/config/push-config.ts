/** Parses the operator's limits on push targets, and creates the caller that enforces them (SPEC PU3, PU4). */

import type { PushCaller } from '../../ports/push-caller.ts';
import {
  LOOPBACK_RANGES,
  type PushSetting,
  parseList,
} from '../../protocols/http/push/allowed-targets.ts';
import { type CallerOptions, createTargetCaller } from '../../protocols/http/push/call-targets.ts';
import type { InvokeSigner } from '../../stores/aws/sdk/invoke-function.ts';
import type { SettingSource } from './store-config.ts';

export interface PushConfig extends Pick<CallerOptions, 'functions' | 'allow' | 'hosts'> {
  /** Decides whether errors name a flag or a stage setting. */
  readonly runsOn: 'server' | 'stage';
  readonly region?: string;
  /** An emulator's URL. */
  readonly endpoint?: string;
}

export type ParsedPushConfig =
  | { readonly kind: 'ok'; readonly config: PushConfig }
  | { readonly kind: 'reject'; readonly reason: string };

function settingName(runsOn: PushConfig['runsOn'], setting: PushSetting): string {
  return runsOn === 'server' ? `--push-${setting}` : `the stage setting push_${setting}`;
}

/** Each setting is a comma-separated list. A flag may be repeated, and overrides its variable. */
export function parsePushConfig(
  { flags, environment }: SettingSource,
  { runsOn, allowsLoopback = false }: { runsOn: PushConfig['runsOn']; allowsLoopback?: boolean },
): ParsedPushConfig {
  const lists = { functions: [] as string[], allow: [] as string[], hosts: [] as string[] };
  for (const setting of ['functions', 'allow', 'hosts'] as const) {
    const written = flags[`push-${setting}`] ?? environment[`VARVE_PUSH_${setting.toUpperCase()}`];
    const parsed = parseList(setting, String(written ?? ''), settingName(runsOn, setting));
    if (parsed.kind === 'reject') return parsed;
    lists[setting] = parsed.entries;
  }
  const region = environment['AWS_REGION'];
  const endpoint = environment['AWS_ENDPOINT_URL_LAMBDA'] || environment['AWS_ENDPOINT_URL'];
  if (lists.functions.length > 0 && !region) {
    const reason = `${settingName(runsOn, 'functions')} needs AWS_REGION, or a profile with a region`;
    return { kind: 'reject', reason };
  }
  return {
    kind: 'ok',
    config: {
      runsOn,
      functions: lists.functions,
      allow: allowsLoopback ? [...lists.allow, ...LOOPBACK_RANGES] : lists.allow,
      hosts: lists.hosts.map((host) => host.toLowerCase()),
      ...(region && { region }),
      ...(endpoint && { endpoint }),
    },
  };
}

/** Idle connections do not keep the process alive, so the caller needs no closing. */
export function createPushCaller(
  { runsOn, region = 'us-east-1', endpoint, ...lists }: PushConfig,
  parts: Pick<CallerOptions, 'clock' | 'resolve' | 'connect'>,
): PushCaller {
  let signer: Promise<InvokeSigner> | undefined;
  return createTargetCaller({
    ...lists,
    ...parts,
    region,
    settingName: (setting) => settingName(runsOn, setting),
    async signInvoke(functionName, body) {
      // Imported lazily, because the AWS SDK takes longer to load than the rest of the server.
      signer ??= import('../../stores/aws/sdk/invoke-function.ts').then(({ createInvokeSigner }) =>
        createInvokeSigner({ region, ...(endpoint !== undefined && { endpoint }) }),
      );
      return await (await signer)({ functionName, type: 'RequestResponse', body });
    },
  });
}
