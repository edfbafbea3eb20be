/**
 * Preloaded into the emulator's Lambda workers. After each response ministack waits 50 ms for log output, but only
 * 5 ms once it has seen a line. Logging an empty line with each response removes that latency.
 */
import { stderr, stdout } from 'node:process';

const write = stdout.write.bind(stdout);

stdout.write = (...args) => {
  stderr.write('\n');
  return write(...args);
};
