/** In a list for people, the settings of a stream or queue are those in effect, with their source (SPEC POL19). */
import { chosenInEffect, type EffectiveSettings } from '../../reports/setting-text.ts';
import type { Context } from './context.ts';

interface Entry {
  readonly effective_settings: EffectiveSettings;
}

export function inEffect<One extends Entry>(context: Context, entry: One): One {
  if (context.options.json) return entry;
  return { ...entry, settings: chosenInEffect(entry.effective_settings) };
}

export async function* listedInEffect<One extends Entry>(
  context: Context,
  entries: AsyncIterable<One>,
): AsyncGenerator<One> {
  for await (const entry of entries) yield inEffect(context, entry);
}
