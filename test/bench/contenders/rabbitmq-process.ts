/** Debian's RabbitMQ with its own data folder and port mapper, listening on loopback only. */
import { mkdir, writeFile } from 'node:fs/promises';
import { freePort, startPeer } from './peer-process.ts';

const SERVER = '/usr/lib/rabbitmq/bin/rabbitmq-server';
const hint = 'needs apt-get install rabbitmq-server';

export async function startRabbitmq({ folder, under, hasManagement = false, mqttPort = 0 }) {
  const [port, epmdPort, distributionPort, httpPort] = await Promise.all([
    freePort(),
    freePort(),
    freePort(),
    freePort(),
  ]);
  await mkdir(folder, { recursive: true });
  const management = hasManagement
    ? `management.tcp.ip = 127.0.0.1\nmanagement.tcp.port = ${httpPort}\n`
    : '';
  const mqtt = mqttPort
    ? `mqtt.listeners.tcp.default = 127.0.0.1:${mqttPort}\nmqtt.prefetch = 256\n`
    : '';
  await writeFile(
    `${folder}/rabbitmq.conf`,
    `listeners.tcp.default = 127.0.0.1:${port}\n${management}${mqtt}`,
  );
  if (hasManagement) await writeFile(`${folder}/plugins`, '[rabbitmq_management].\n');
  else if (mqttPort) await writeFile(`${folder}/plugins`, '[rabbitmq_mqtt].\n');
  const settings = {
    HOME: folder,
    ERL_EPMD_ADDRESS: '127.0.0.1',
    ERL_EPMD_PORT: epmdPort,
    // Makes the script exec the VM, so that the child's pid is the server's.
    RUNNING_UNDER_SYSTEMD: 'true',
    RABBITMQ_NODENAME: 'bench@localhost',
    RABBITMQ_DIST_PORT: distributionPort,
    RABBITMQ_MNESIA_BASE: folder,
    RABBITMQ_LOG_BASE: folder,
    RABBITMQ_CONFIG_FILE: `${folder}/rabbitmq.conf`,
    RABBITMQ_ENABLED_PLUGINS_FILE: `${folder}/plugins`,
    RABBITMQ_CONF_ENV_FILE: '/dev/null',
    ERL_FLAGS: '-kernel inet_dist_use_interface {127,0,0,1}',
  };
  const env = ['env', ...Object.entries(settings).map((pair) => pair.join('='))];
  const epmd = await startPeer([...env, 'epmd'], { port: epmdPort, hint });
  try {
    const { pid, end } = await startPeer([...under, ...env, SERVER], {
      port: mqttPort || port,
      hint,
    });
    return {
      pid,
      amqpUrl: `amqp://127.0.0.1:${port}`,
      /** Runs a command with the settings that find this server. */
      env,
      managementUrl: `http://127.0.0.1:${httpPort}`,
      end: () => end().then(epmd.end),
    };
  } catch (error) {
    await epmd.end();
    throw error;
  }
}
