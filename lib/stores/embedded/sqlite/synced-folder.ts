/** Creates private folders durably, by syncing each into its parent. */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync } from 'node:fs';
import { platform } from 'node:os';
import { dirname } from 'node:path';

const FOLDER_MODE = 0o700;

/** Also creates missing parents. Avoids Node's `recursive` option, which hangs where mkdir keeps returning ENOENT. */
export function createFolder(folder: string): void {
  if (existsSync(folder)) return;
  const parent = dirname(folder);
  // A missing drive on Windows is its own parent.
  if (parent !== folder) createFolder(parent);
  mkdirSync(folder, { mode: FOLDER_MODE });
  syncFolder(parent);
}

/** Makes the folder's entries durable. */
export function syncFolder(folder: string): void {
  // Windows refuses to sync a folder that is open for reading.
  if (platform() === 'win32') return;
  const descriptor = openSync(folder, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
