/** Creates, deletes and locates streams and super streams, with the permissions of their HTTP routes (SPEC RS14, RS15). */

import { hasScopeOn, type Principal } from '../../core/access/permission.ts';
import { Arguments, streamFields } from '../../core/amqp/declarations.ts';
import { parseStreamName, type StreamName } from '../../core/log/ids.ts';
import { parseSettings } from '../../core/log/parse-settings.ts';
import type { StreamSettings } from '../../core/log/settings.ts';
import { tryParse } from '../../core/values/field-table.ts';
import { authorize } from '../../services/access/authorize.ts';
import { inWaves } from '../../services/shared/in-waves.ts';
import { streamNotFound } from '../../services/shared/log-error.ts';
import { deleteStream } from '../../services/streams/change-stream.ts';
import { loadStream } from '../../services/streams/load-stream.ts';
import {
  createPartitions,
  deletePartitions,
  type KeyedPartition,
  loadPartitions,
} from '../../services/super-streams/keyed-partitions.ts';
import { declareBrokerStream } from '../sockets/declare-stream.ts';
import type { FieldReader } from './codec/frames.ts';
import { CODE, type Command, StreamError } from './codec/protocol.ts';
import {
  authorizedStream,
  type ConnectionContext,
  existingName,
  type Request,
  validName,
} from './context.ts';

const SIZE_ARGUMENTS = ['max-length-bytes', 'stream-max-segment-size-bytes'];
const THIS_BROKER = 0;
const NO_LEADER = 0xffff;

export const TOPOLOGY_COMMANDS = {
  async create(context, { fields, reply }) {
    const stream = newName(context.login.principal, fields.text());
    const created = await declareBrokerStream(context, stream, readSettings(fields));
    if (!created) throw new StreamError('streamExists', 'the stream exists');
    audit(context, 'create', { stream });
    reply();
  },

  async delete(context, { fields, reply }) {
    const stream = authorizedStream(context.login.principal, 'configure', fields.text());
    if (!(await deleteStream(context.components, stream))) throw streamNotFound(stream);
    audit(context, 'delete', { stream });
    reply();
    announceDeletion(context, stream);
  },

  async metadata(context, { fields, reply }) {
    const { address } = context;
    const streams = await inWaves(
      fields.list(() => fields.text()),
      async (name) => ({ name, code: await metadataCode(context, name) }),
    );
    reply((response) => {
      response.uint(4, 1).uint(2, THIS_BROKER).text(address.host).uint(4, address.port);
      response.list(streams, ({ name, code }) => {
        const leader = code === CODE.ok ? THIS_BROKER : NO_LEADER;
        response.text(name).uint(2, code).uint(2, leader).uint(4, 0);
      });
    });
  },

  async createSuperStream(context, { fields, reply }) {
    const { principal } = context.login;
    const name = newName(principal, fields.text());
    const streams = fields.list(() => newName(principal, fields.text()));
    const keys = fields.list(() => fields.text());
    if (streams.length !== keys.length)
      throw new StreamError('preconditionFailed', 'each partition needs one binding key');
    const partitions = streams.map((stream, index) => ({ stream, key: keys[index] ?? '' }));
    const settings = readSettings(fields);
    if (!(await createPartitions(context.components, name, { principal, partitions, settings })))
      throw new StreamError('streamExists', 'the super stream or one of its partitions exists');
    audit(context, 'createSuperStream', { super_stream: name });
    reply();
  },

  async deleteSuperStream(context, { fields, reply }) {
    const { components, login } = context;
    const name = authorizedStream(login.principal, 'configure', fields.text());
    const partitions = await deletePartitions(components, name, login.principal);
    audit(context, 'deleteSuperStream', { super_stream: name });
    reply();
    for (const { stream } of partitions) announceDeletion(context, stream);
  },

  async route(context, { fields, reply }) {
    const routingKey = fields.text();
    const partitions = await visiblePartitions(context, fields.text());
    reply((response) =>
      response.texts(namesOf(partitions.filter(({ key }) => key === routingKey))),
    );
  },

  async partitions(context, { fields, reply }) {
    const partitions = await visiblePartitions(context, fields.text());
    reply((response) => response.texts(namesOf(partitions)));
  },
} satisfies Partial<
  Record<Command, (context: ConnectionContext, request: Request) => Promise<void>>
>;

function newName(principal: Principal, text: string): StreamName {
  authorize(principal, 'configure', text);
  return validName('stream', parseStreamName(text));
}

function visibleName(principal: Principal, text: string): StreamName {
  if (!hasScopeOn(principal, text)) authorize(principal, 'read', text);
  return existingName(text);
}

/** Arguments are text, and zero means unset. */
function readSettings(fields: FieldReader): StreamSettings {
  const given = fields.properties();
  const args: Record<string, string | number> = {};
  for (const name of ['max-age', ...SIZE_ARGUMENTS]) {
    const text = given.get(name) ?? '0';
    const isSize = SIZE_ARGUMENTS.includes(name) && /^\d+$/.test(text);
    if (!/^0+[a-z]?$/i.test(text)) args[`x-${name}`] = isSize ? Number(text) : text;
  }
  const translated = tryParse(() => ({ fields: streamFields(new Arguments(args)) }));
  const parsed = translated.kind === 'ok' ? parseSettings(translated.fields) : translated;
  if (parsed.kind === 'reject') throw new StreamError('preconditionFailed', parsed.reason);
  return parsed.settings;
}

async function metadataCode(context: ConnectionContext, text: string): Promise<number> {
  await context.takeTurn();
  try {
    await loadStream(context.components, visibleName(context.login.principal, text));
    return CODE.ok;
  } catch (error) {
    const { code } = context.reportOnce(error, 'metadata');
    // Clients retry this code.
    return code === CODE.internal ? CODE.notAvailable : code;
  }
}

function visiblePartitions(
  { components, login }: ConnectionContext,
  text: string,
): Promise<readonly KeyedPartition[]> {
  return loadPartitions(components, visibleName(login.principal, text));
}

function namesOf(partitions: readonly KeyedPartition[]): string[] {
  return [...new Set(partitions.map(({ stream }) => stream))];
}

function announceDeletion({ offsets, deletionListeners }: ConnectionContext, stream: StreamName) {
  offsets.forget(stream);
  for (const listener of deletionListeners) listener(stream);
}

function audit({ login }: ConnectionContext, operation: Command, names: Record<string, string>) {
  login.audit('admin_request', { operation, status: 200, ...names });
}
