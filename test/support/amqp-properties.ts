/** Encodes the properties of an AMQP content header. */
import { PropertyList } from '../../lib/protocols/amqp/codec/frames.ts';

export function encodeProperties({ headers, ...others }) {
  const list = new PropertyList();
  for (const [name, value] of Object.entries(others))
    if (!list.set(name, value)) throw new Error(`${name} does not fit its field`);
  if (headers) list.setHeaders(headers);
  return list.encode();
}
