/** Exchange and binding methods, with the permissions of their HTTP routes (SPEC AM3). */

import { hasScopeOn } from '../../core/access/permission.ts';
import { type DestinationName, parseArguments } from '../../core/exchanges/binding.ts';
import { DEFAULT_EXCHANGE, parseExchangeName } from '../../core/exchanges/exchange.ts';
import { bindingKeyWarning } from '../../core/mqtt/topics.ts';
import { quote } from '../../core/quote.ts';
import type { ExchangeEntry } from '../../ports/exchanges.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import { authorize, authorizeBinding } from '../../services/access/authorize.ts';
import {
  bindExchange,
  listBindings,
  propertiesKeyOf,
  unbindExchange,
} from '../../services/exchanges/bindings.ts';
import {
  declareExchange,
  deleteExchange,
  type ExchangeReference,
  hiddenSuperStream,
  rejectDefault,
  requireExchange,
} from '../../services/exchanges/exchanges.ts';
import { checkNewResource } from '../../services/policies/check-shadows.ts';
import { exchangeNotFound, ignoreMissing } from '../../services/shared/log-error.ts';
import { exchangeSettings, mayMeanSuperStream, newName } from './arguments.ts';
import { preconditionFailed } from './codec/amqp-error.ts';
import { decodeTable } from './codec/field-table.ts';
import type { Method } from './codec/methods.ts';
import type { ConnectionContext } from './context.ts';

/** The name to use in scopes and services. */
export function exchangeName(text: string): string {
  return text || DEFAULT_EXCHANGE;
}

export function exchangeReference(text: string): ExchangeReference {
  if (exchangeName(text) === DEFAULT_EXCHANGE) return DEFAULT_EXCHANGE;
  const parsed = parseExchangeName(text);
  if (parsed.kind === 'reject') throw exchangeNotFound(text);
  return parsed.name;
}

export async function exchangeDeclare(
  { components, telemetry, identity: { principal } }: ConnectionContext,
  method: Method<'exchange.declare'>,
): Promise<void> {
  const name = exchangeName(method.exchange);
  const { dialect } = components;
  if (method.passive) {
    if (!hasScopeOn(principal, name)) authorize(principal, 'read', name);
    const reference = exchangeReference(name);
    if (reference !== DEFAULT_EXCHANGE) await requireExchange(components, reference, dialect);
    return;
  }
  authorize(principal, 'configure', name);
  const valid = newName(name, parseExchangeName);
  const settings = exchangeSettings(method);
  const declared = await declareExchange(components, valid, {
    principal,
    settings,
    dialect,
    joinsSuperStream: mayMeanSuperStream(method, settings),
  });
  if (!declared.created) return;
  // The declaration has succeeded, so a failed check finds nothing.
  const hidden = await hiddenSuperStream(components, valid, declared.entry.settings).catch(
    () => undefined,
  );
  if (hidden)
    telemetry.warn('exchange_hides_super_stream', { exchange: name, message: hidden.message });
  logSuperStreamRoute(telemetry, declared.entry);
  for (const warning of await checkNewResource(components, { kind: 'exchanges', name }))
    telemetry.warn(warning.code, { exchange: name, message: warning.message });
}

/** The application may take the exchange for its own (SPEC SS9). */
function logSuperStreamRoute(telemetry: Telemetry, { name, settings }: ExchangeEntry): void {
  if (!settings.routesToSuperStream) return;
  telemetry.warn('exchange_feeds_super_stream', {
    exchange: name,
    message: `the exchange ${quote(name)} also routes to the super stream of that name; if it should not, give one of them another name`,
  });
}

export async function exchangeDelete(
  { components, identity }: ConnectionContext,
  { exchange, ifUnused }: Method<'exchange.delete'>,
): Promise<void> {
  authorize(identity.principal, 'configure', exchangeName(exchange));
  try {
    const name = exchangeReference(exchange);
    if (
      ifUnused &&
      (await listBindings(components, name, { prefix: '', startAfter: '', limit: 1 })).items
        .length > 0
    ) {
      throw preconditionFailed(`exchange ${quote(name)} has bindings`);
    }
    await deleteExchange(components, name);
  } catch (error) {
    ignoreMissing(error);
  }
}

export async function exchangeBinding(
  context: ConnectionContext,
  method: Method<'exchange.bind' | 'exchange.unbind'>,
): Promise<void> {
  authorizeBinding(
    context.identity.principal,
    exchangeName(method.source),
    exchangeName(method.destination),
  );
  await changeBinding(context, method, async () => ({
    kind: 'exchange',
    name: rejectDefault(exchangeReference(method.destination)),
  }));
}

/** Unbinding succeeds if either end is missing, so the caller must authorize both first. */
export async function changeBinding(
  { components, telemetry, identity: { principal } }: ConnectionContext,
  method: Method<`${'exchange' | 'queue'}.${'bind' | 'unbind'}`>,
  findDestination: () => Promise<DestinationName>,
): Promise<void> {
  const isBind = method.name.endsWith('.bind');
  const args = parseArguments(decodeTable(method.arguments).json);
  if (args === undefined) throw preconditionFailed('the binding arguments are nested too deeply');
  const binding = { routingKey: method.routingKey, arguments: args };
  try {
    const source = rejectDefault(exchangeReference(method.source));
    const ends = { principal, source, destination: await findDestination() };
    if (isBind) {
      const bound = await bindExchange(components, {
        ...ends,
        ...binding,
        dialect: components.dialect,
      });
      if (bound.created) logSuperStreamRoute(telemetry, bound.source);
    } else await unbindExchange(components, { ...ends, propertiesKey: propertiesKeyOf(binding) });
    const reason = isBind && bindingKeyWarning(source, method.routingKey);
    if (reason) telemetry.warn('key_looks_like_mqtt_filter', { reason });
  } catch (error) {
    if (isBind) throw error;
    ignoreMissing(error);
  }
}
