/** RabbitMQ with its own data folder and port mapper, listening on loopback only. */
import { mkdir, writeFile } from 'node:fs/promises';
import { freePort, startPeer } from './peer-process.ts';

const DEBIAN = {
  server: '/usr/lib/rabbitmq/bin/rabbitmq-server',
  path: process.env['PATH'],
  hint: 'needs apt-get install rabbitmq-server',
};
const PREFIX = process.env['VARVE_BENCH_RABBITMQ'];
/** Debian's version has no filters or super stream commands. */
const CONDA = {
  server: `${PREFIX}/lib/rabbitmq/sbin/rabbitmq-server`,
  path: `${PREFIX}/bin:${DEBIAN.path}`,
  hint: 'needs micromamba create -p DIR -c conda-forge rabbitmq-server=4, and VARVE_BENCH_RABBITMQ=DIR',
};

export async function startRabbitmq({
  folder,
  under,
  hasManagement = false,
  mqttPort = 0,
  streamPort = 0,
}) {
  const { server, path, hint } = streamPort ? CONDA : DEBIAN;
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
  const stream = streamPort
    ? `stream.listeners.tcp.default = 127.0.0.1:${streamPort}\nstream.advertised_host = 127.0.0.1\n`
    : '';
  await writeFile(
    `${folder}/rabbitmq.conf`,
    `listeners.tcp.default = 127.0.0.1:${port}\n${management}${mqtt}${stream}`,
  );
  if (hasManagement) await writeFile(`${folder}/plugins`, '[rabbitmq_management].\n');
  else if (mqttPort) await writeFile(`${folder}/plugins`, '[rabbitmq_mqtt].\n');
  else if (streamPort) await writeFile(`${folder}/plugins`, '[rabbitmq_stream].\n');
  const settings = {
    PATH: path,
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
    const { pid, end } = await startPeer([...under, ...env, server], {
      port: mqttPort || streamPort || port,
      hint,
    });
    return {
      pid,
      streamPort,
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
