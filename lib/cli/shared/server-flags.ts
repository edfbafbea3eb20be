/** The flags of `varve serve`. `npm start` and the container parse them without loading the other commands. */

import process from 'node:process';
import type { Command } from 'commander';
import type { SettingSource } from '../../server/config/store-config.ts';
import { examples, flagsOf, notAFlag, repeated } from './arguments.ts';
import { createRootCommand, exitCodeOfParser } from './root-command.ts';

export type ServerFlags = SettingSource['flags'];

export function withData(command: Command): Command {
  return command.option('--data <dir>', 'data folder (VARVE_DATA, default .varve)', notAFlag);
}

export function withStore(command: Command): Command {
  return withData(command)
    .option('--store <kind>', 'embedded or aws (VARVE_STORE, default embedded)')
    .option('--bucket <name>', 'S3 bucket of --store aws (VARVE_BUCKET)')
    .option('--table <name>', 'DynamoDB table of --store aws (VARVE_TABLE)');
}

function withGateways(command: Command): Command {
  return command
    .option('--amqp-port <number>', 'also serve AMQP 0-9-1, usually on 5672 (VARVE_AMQP_PORT)')
    .option('--amqp-dialect <name>', 'lavinmq or rabbitmq (VARVE_AMQP_DIALECT, default lavinmq)')
    .option(
      '--amqp-max-message-size <size>',
      'for queues, up to 32MiB (VARVE_AMQP_MAX_MESSAGE_SIZE)',
    )
    .option('--mqtt-port <number>', 'also serve MQTT, usually on 1883 (VARVE_MQTT_PORT)')
    .option(
      '--mqtt-session-expiry <time>',
      'how long a session lasts offline (VARVE_MQTT_SESSION_EXPIRY)',
    )
    .option(
      '--stream-port <number>',
      "also serve RabbitMQ's stream protocol, usually on 5552 (VARVE_STREAM_PORT)",
    )
    .option(
      '--stream-advertise <host>',
      'HOST[:PORT] that stream clients dial (VARVE_STREAM_ADVERTISE)',
    );
}

/** The server validates the values, because each can also come from a variable. */
export function serveCommand(program: Command): Command {
  const command = program
    .command('serve')
    .description('run the server')
    .option('--port <number>', 'port, or 0 for a free one (VARVE_PORT, default 4600)')
    .option('--host <address>', 'address to listen on (VARVE_HOST, default 127.0.0.1)');
  return withStore(withGateways(command))
    .option('--create-store', 'create a missing bucket or table')
    .option('--linger <duration>', 'how long a publish waits to share a commit (VARVE_LINGER)')
    .option(
      '--maintain-every <duration>',
      'interval of retention and packing (VARVE_MAINTAIN_EVERY)',
    )
    .option('--cors-origin <origin>', 'allow a browser origin (VARVE_CORS_ORIGINS)', repeated)
    .option('--users <file>', 'require a password of a user in this file (VARVE_USERS)')
    .option('--tls-cert <file>', 'serve HTTPS with this PEM certificate chain (VARVE_TLS_CERT)')
    .option('--tls-key <file>', 'PEM private key of the certificate (VARVE_TLS_KEY)')
    .option('--rate-limit <number>', 'requests per second per client (VARVE_RATE_LIMIT)')
    .option(
      '--push-functions <arns>',
      'functions that push may call (VARVE_PUSH_FUNCTIONS)',
      repeated,
    )
    .option(
      '--push-allow <ranges>',
      'private CIDR ranges that push may call (VARVE_PUSH_ALLOW)',
      repeated,
    )
    .option(
      '--push-hosts <names>',
      'the only hosts that push may call (VARVE_PUSH_HOSTS)',
      repeated,
    )
    .option('--insecure', 'allow any address and origin without authentication')
    .addHelpText(
      'after',
      `
--users turns on passwords; see varve users --help. VARVE_JWT_ISSUER and VARVE_JWT_AUDIENCE
turn on tokens; see varve token --help. VARVE_VHOST names an AMQP vhost besides /.`,
    )
    .addHelpText(
      'after',
      examples(
        'serve --port 4600 --data ./data',
        'serve --store aws --bucket events --table events',
      ),
    );
}

/** Exits after the help, the version or a usage error. */
export function parseServerFlags(args: readonly string[]): ServerFlags {
  const program = createRootCommand(process).exitOverride((error) =>
    process.exit(exitCodeOfParser(error)),
  );
  const command = serveCommand(program);
  program.parse([command.name(), ...args], { from: 'user' });
  return flagsOf(command);
}
