/** Applies the project's `varve.yaml` to the server of `varve dev`. */

import { type Stats, unwatchFile, watchFile } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Context } from '../shared/context.ts';
import {
  checkedDefinitions,
  definitionsJson,
  isInTarget,
  withoutTargets,
} from '../shared/definitions-file.ts';
import { guardImport } from '../shared/guard-removals.ts';
import { linesOf } from '../shared/problem-list.ts';
import { isFile } from './handler-arguments.ts';
import { type EntryPlace, type Sections, supplyMissing } from './missing-resources.ts';

const FILES = ['varve.yaml', 'varve.yml'];
const WATCH_INTERVAL_MS = 300;

/** A server that was already running has someone's data, so it is left alone. */
export async function applyProject(context: Context, isOwnServer: boolean): Promise<void> {
  const folder = context.host.cwd();
  const file = FILES.find((name) => isFile(join(folder, name)));
  if (file === undefined) return;
  if (!isOwnServer)
    return context.warn(
      `${file} is not applied to a server that was already running, so a new group or queue gets default settings, without ordering; use "varve apply -f ${file}"`,
    );
  const { unsupported } = await applyFile(context, await readFile(join(folder, file)), file);
  for (const { path, reason } of unsupported) context.warn(`${file}: ${path}: ${reason}`);
  await context.print({ applied: file }, `applied ${file}, without its push targets`);
}

/** Each refused attempt creates a resource, leaves out an entry, or throws. */
async function applyFile(context: Context, bytes: Buffer, file: string) {
  const omitted: EntryPlace[] = [];
  const edit = (document: unknown): unknown => {
    for (const { section, index } of omitted) (document as Sections)[section]?.splice(index, 1);
    return withoutTargets(document);
  };
  let json = await checkedDefinitions(bytes, file, {
    edit,
    isOmitted: isInTarget,
    client: context.client,
  });
  for (;;) {
    // A save applies the file while handlers run, so nothing asks.
    await guardImport(context, json, { yes: true });
    try {
      return await context.client.definitions.apply(json, { acceptLoss: true });
    } catch (error) {
      const place = await supplyMissing(context, JSON.parse(json), error).catch((cause: Error) => {
        throw new Error(`${file}: ${cause.message}`, { cause });
      });
      if (place === undefined) continue;
      omitted.push(place);
      json = await definitionsJson(bytes, file, { edit });
    }
  }
}

/** Applies the file whenever it is saved, until the returned function is called. An invalid file only warns. */
export function watchProject(context: Context): () => Promise<void> {
  const paths = FILES.map((name) => join(context.host.cwd(), name));
  let applying = Promise.resolve();
  const onChange = (current: Stats): void => {
    if (!current.isFile()) return;
    applying = applying
      .then(() => applyProject(context, true))
      .catch((error: Error) => {
        for (const line of linesOf(error, error.message)) context.warn(line);
      });
  };
  // Polling also sees a file that is created later, or that an editor replaces.
  for (const path of paths) watchFile(path, { interval: WATCH_INTERVAL_MS }, onChange);
  return () => {
    for (const path of paths) unwatchFile(path, onChange);
    return applying;
  };
}
