/** Connects rabbitmq-stream-js-client to a server on this machine. */
import { connect } from 'rabbitmq-stream-js-client';

export function connectStream(port: number, options = {}) {
  const login = { username: 'guest', password: 'guest', vhost: '/' };
  return connect({ hostname: '127.0.0.1', port, ...login, ...options });
}
