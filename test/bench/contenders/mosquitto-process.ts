/** Debian's mosquitto on loopback. It keeps its messages in memory, and drops none for a slow subscriber. */
import { mkdir, writeFile } from 'node:fs/promises';
import { freePort, startPeer } from './peer-process.ts';

export async function startMosquitto({ folder, under = [], more = [] }) {
  const port = await freePort();
  const settings = [
    `listener ${port} 127.0.0.1`,
    'allow_anonymous true',
    'max_queued_messages 0',
    'max_inflight_messages 256',
    'set_tcp_nodelay true',
    ...more,
  ];
  await mkdir(folder, { recursive: true });
  await writeFile(`${folder}/mosquitto.conf`, `${settings.join('\n')}\n`);
  const command = [...under, '/usr/sbin/mosquitto', '-c', `${folder}/mosquitto.conf`];
  const peer = await startPeer(command, { port, hint: 'needs apt-get install mosquitto' });
  return { ...peer, mqttUrl: `mqtt://127.0.0.1:${port}` };
}
