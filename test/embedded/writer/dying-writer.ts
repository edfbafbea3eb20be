/** A replacement for the writer thread that accepts jobs and crashes on one. */
import { parentPort, workerData } from 'node:worker_threads';

const jobsBeforeCrash = workerData.location === 'at once' ? 0 : 2;
if (jobsBeforeCrash === 0) throw new Error('the thread had enough');

let jobs = 0;
parentPort?.on('message', () => {
  jobs++;
  if (jobs === jobsBeforeCrash) throw new Error('the thread had enough');
});
parentPort?.postMessage({ kind: 'ready' });
