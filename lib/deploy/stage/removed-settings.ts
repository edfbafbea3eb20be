/** Finds the settings that a deployment would take from a stage, by reading them back from its template (SPEC DR15). */

import { asFields } from '../../wire/fields.ts';
import {
  DEFAULT_SETTINGS,
  SETTING_NAMES,
  type SettingName,
  variableName,
} from '../stage-settings.ts';
import type { ResolvedSettings } from '../stages-file.ts';
import type { DeployedTemplate } from './stage.ts';

/** Describes each setting that returns to its default without being `stated`, and a `kms_key` that loses a key. */
export function removedSettings(
  template: DeployedTemplate,
  { settings, stated }: Pick<ResolvedSettings, 'settings' | 'stated'>,
): string[] {
  const deployed = deployedSettings(template);
  const keys = settings.kms_key.split(',');
  const isRemoved = (name: SettingName, before: string): boolean =>
    name === 'kms_key'
      ? before.split(',').some((key) => !keys.includes(key))
      : settings[name] === DEFAULT_SETTINGS[name] && !(name in stated);
  return [...deployed]
    .filter(([name, before]) => before !== String(DEFAULT_SETTINGS[name]))
    .filter(([name, before]) => isRemoved(name, before))
    .map(([name, before]) =>
      name === 'kms_key'
        ? `kms_key: ${before} (messages are unreadable without their key)`
        : `${name}: ${before}`,
    );
}

function valueAt(value: unknown, path: string): unknown {
  const step = (inner: unknown, key: string): unknown =>
    Array.isArray(inner) ? inner[Number(key)] : asFields(inner)[key];
  return path.split('.').reduce(step, value);
}

/** As text. It leaves out the protections, such as `tls_only`, whose defaults are their strictest values. */
function deployedSettings({ Resources, Conditions }: DeployedTemplate): Map<SettingName, string> {
  const property = (id: string, path: string): unknown =>
    valueAt(Resources, `${id}.Properties.${path}`);
  const api = (path: string): unknown => property('ApiLambdaFunction', path);
  const variables = {
    ...asFields(property('MaintainLambdaFunction', 'Environment.Variables')),
    ...asFields(api('Environment.Variables')),
  };
  const statements = [property('AccountPolicy', 'PolicyDocument.Statement')].flat().map(asFields);
  const undeleteDays = String(valueAt(Conditions, 'KeepsRemoved.Fn::Not.0.Fn::Equals.0') ?? '');
  const inResources: { readonly [Name in SettingName]?: unknown } = {
    memory_mb: api('MemorySize'),
    maintain_memory_mb: property('MaintainLambdaFunction', 'MemorySize'),
    push_memory_mb: property('PushLambdaFunction', 'MemorySize'),
    http_api: Resources['GatewayLambdaFunction'] && 'enabled',
    scoped_api: Resources['ScopedLambdaFunction'] && 'enabled',
    dashboard: Resources['Dashboard'] && true,
    log_days: property('ApiLogGroup', 'RetentionInDays'),
    undelete_days: /^days-(\d+)$/.exec(undeleteDays)?.[1],
    schedules: property('MaintainEventsRuleSchedule1', 'State') !== 'DISABLED',
    handler: api('Handler'),
    // osls omits Lambda's default.
    invoke_mode:
      Resources['ApiLambdaFunctionUrl'] &&
      (property('ApiLambdaFunctionUrl', 'InvokeMode') ?? 'BUFFERED'),
    url_authorizer: variables['VARVE_JWT_ISSUER'] && 'jwt',
    serving_table: valueAt(Conditions, 'ServesOtherTable.Fn::Not.0.Fn::Equals.0'),
    table_read_units: property('Table', 'ProvisionedThroughput.Fn::If.2.ReadCapacityUnits'),
    push_backlog_seconds: property('PushBacklogAlarm', 'Threshold'),
    vpc_subnets: api('VpcConfig.SubnetIds'),
    vpc_security_groups: api('VpcConfig.SecurityGroupIds'),
    kms_key: statements.find(({ Action }) => String(Action).includes('kms:'))?.['Resource'],
    permissions_boundary: property('ApiRole', 'PermissionsBoundary'),
  };
  const found = new Map<SettingName, string>();
  for (const name of SETTING_NAMES.filter((one) => one !== 'insecure')) {
    const value = inResources[name] ?? variables[variableName(name)];
    if (value !== undefined) found.set(name, String(value));
  }
  return found;
}
