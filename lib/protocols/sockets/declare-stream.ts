/** Declares a stream for a protocol whose responses cannot carry warnings (SPEC AM5, RS14). */
import { ANYONE } from '../../core/access/permission.ts';
import { KEPT_SETTINGS } from '../../core/amqp/declarations.ts';
import type { StreamName } from '../../core/log/ids.ts';
import type { StreamSettings } from '../../core/log/settings.ts';
import { checkStreamSettings } from '../../services/streams/check-settings.ts';
import { declareStream } from '../../services/streams/declare-stream.ts';
import type { ListenerOptions } from './listener.ts';

/** Returns whether the stream is new. Clients redeclare on every connection, so only then are warnings logged. */
export async function declareBrokerStream(
  { components, telemetry }: Pick<ListenerOptions, 'components' | 'telemetry'>,
  name: StreamName,
  settings: StreamSettings,
): Promise<boolean> {
  const declaration = { ...settings, kept: KEPT_SETTINGS.stream };
  const { created, description } = await declareStream(components, name, declaration);
  if (!created) return false;
  const request = { principal: ANYONE, isCreation: true };
  for (const { code, message } of await checkStreamSettings(components, description, request))
    telemetry.warn(code, { stream: name, message });
  return true;
}
