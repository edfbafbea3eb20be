/** Measures this server for `/api/nodes`, and omits what the system does not tell (SPEC MG5). */
import { readdir, readFile } from 'node:fs/promises';
import { totalmem } from 'node:os';
import process from 'node:process';
import type { Fields } from '../core/values/field-table.ts';

/** `disk` is the space of the data folder, if the server has one. */
export async function nodeFigures(disk?: {
  readonly free: number;
  readonly reserved: number;
}): Promise<Fields> {
  const descriptorsMax = await numberIn('self/limits', /^Max open files +(\d+)/m);
  return {
    os_pid: String(process.pid),
    mem_used: process.memoryUsage.rss(),
    mem_limit: Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem()),
    fd_used: (await readdir('/proc/self/fd').catch(() => undefined))?.length,
    fd_total: descriptorsMax,
    sockets_used: process.getActiveResourcesInfo().filter((kind) => kind.startsWith('TCP')).length,
    sockets_total: descriptorsMax,
    proc_used: await numberIn('self/status', /^Threads:\s+(\d+)/m),
    proc_total:
      (await numberIn('self/limits', /^Max processes +(\d+)/m)) ??
      (await numberIn('sys/kernel/threads-max', /(\d+)/)),
    ...(disk && {
      disk_free: disk.free,
      disk_free_limit: disk.reserved,
      disk_free_alarm: disk.free < disk.reserved,
    }),
  };
}

async function numberIn(file: string, pattern: RegExp): Promise<number | undefined> {
  const text = await readFile(`/proc/${file}`, 'utf8').catch(() => '');
  return Number(pattern.exec(text)?.[1]) || undefined;
}
