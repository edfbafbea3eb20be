/** Preloaded into a server: adds the milliseconds in the file CLOCK_SHIFT_FILE to its wall clock on each SIGUSR2. */
import { readFileSync } from 'node:fs';
import process from 'node:process';

const read = () => Number(readFileSync(process.env.CLOCK_SHIFT_FILE, 'utf8'));
const { now } = Date;
let shiftMs = read();
Date.now = () => now() + shiftMs;
process.on('SIGUSR2', () => {
  shiftMs = read();
  process.stderr.write(`clock shifted by ${shiftMs} ms\n`);
});
