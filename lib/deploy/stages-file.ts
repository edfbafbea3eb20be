/** Resolves a stage's settings from the defaults, a stages file and `--param` (SPEC DR14). */

import { existsSync, readFileSync } from 'node:fs';
import { isMap, isScalar, LineCounter, parseDocument, stringify, visit } from 'yaml';
import { fileText } from '../core/text.ts';
import { UsageError } from '../core/usage-error.ts';
import { type Fields, isFields } from '../wire/fields.ts';
import {
  checkCombination,
  checkInlineKeys,
  DEFAULT_SETTINGS,
  EMULATOR_SETTINGS,
  parseSetting,
  SETTING_NAMES,
  SettingError,
  type StageSettings,
} from './stage-settings.ts';

export interface SettingOptions {
  readonly stage: string;
  /** The path of a stages file. */
  readonly stages?: string | undefined;
  readonly param?: Readonly<Record<string, string>> | undefined;
}

type Section = Partial<StageSettings>;
type Sections = ReadonlyMap<string, Section>;

export interface ResolvedSettings {
  readonly settings: StageSettings;
  /** The settings that were written for this stage, as opposed to inherited. */
  readonly stated: Section;
  readonly hasSection: boolean;
}

/** They apply without a stages file. */
const BUILT_IN: Sections = new Map([
  ['default', DEFAULT_SETTINGS],
  ['local', { ...EMULATOR_SETTINGS, http_api: 'enabled' }],
]);

export function printedStages(): string {
  return `# Settings by stage, described in docs/reference/stage-settings.md. Each stage inherits from default.\n${stringify(BUILT_IN)}`;
}

export function settingsOf(options: SettingOptions): StageSettings {
  return resolveSettings(options).settings;
}

export function resolveSettings({ stage, stages, param = {} }: SettingOptions): ResolvedSettings {
  try {
    const sections = readSections(stages);
    const own = [...sections.keys()].filter((name) => !BUILT_IN.has(name));
    const hasSection = stage === 'default' || sections.has(stage);
    if (own.length > 0 && !hasSection)
      throw new SettingError(
        `${stages} has no section for the stage ${stage}, only for ${own.join(', ')}; correct the name, or add "${stage}: {}" to use the defaults`,
      );
    const stated = {
      ...sections.get(stage),
      ...parseSection(param, (name) => `--param ${name}`),
    };
    const settings = { ...DEFAULT_SETTINGS, ...sections.get('default'), ...stated };
    checkCombination(settings);
    return { settings, stated, hasSection };
  } catch (error) {
    throw asUsageError(error);
  }
}

/** Completes {@link resolveSettings}, which cannot wait for keys to be imported. */
export async function checkKeys(settings: StageSettings): Promise<void> {
  await checkInlineKeys(settings).catch((error: unknown) => {
    throw asUsageError(error);
  });
}

function asUsageError(error: unknown): unknown {
  return error instanceof SettingError ? new UsageError(error.message) : error;
}

function readSections(path: string | undefined): Sections {
  if (path === undefined) return BUILT_IN;
  if (!existsSync(path)) throw new UsageError(`--stages ${path}: there is no such file`);
  const lineCounter = new LineCounter();
  const document = parseDocument(fileText(readFileSync(path), path), {
    lineCounter,
    merge: true,
    prettyErrors: false,
  });
  const at = (offset = 0): string => `${path}, line ${lineCounter.linePos(offset).line}`;
  const [problem] = [...document.errors, ...document.warnings];
  if (problem) throw new SettingError(`${at(problem.pos[0])}: ${problem.message}`);
  visit(document, {
    // The settings are parsed from text, and a number can lose digits, as a long client id does.
    Scalar(_, scalar) {
      if (typeof scalar.value === 'number') scalar.value = scalar.source;
    },
  });
  const content: unknown = document.toJS();
  if (!isFields(content))
    throw new SettingError(`${at()}: expected a section for each stage, such as "prod: {}"`);

  const sections = new Map<string, Section>();
  for (const [stage, section] of Object.entries(content)) {
    const start = offsetOf(document.contents, stage);
    if (!isFields(section))
      throw new SettingError(
        `${at(start)}: ${stage} must be a stage with its settings indented below it; for a stage without any, write "NAME: {}"`,
      );
    // A setting that an alias brings has no line of its own.
    const labelOf = (name: string): string =>
      `${at(offsetOf(document.get(stage), name) ?? start)}: ${name}`;
    sections.set(stage, parseSection(section, labelOf));
  }
  return sections;
}

function offsetOf(map: unknown, name: string): number | undefined {
  const keys = isMap(map) ? map.items.map(({ key }) => key).filter(isScalar) : [];
  return keys.find(({ value }) => String(value) === name)?.range?.[0];
}

function parseSection(written: Fields, labelOf: (name: string) => string): Section {
  const entries = Object.entries(written).map(([given, value]) => {
    const label = labelOf(given);
    const name = SETTING_NAMES.find((one) => one === given);
    if (name === undefined)
      throw new SettingError(`${label} is no stage setting; see varve deploy --print-stages`);
    const parts: unknown[] = [value].flat();
    if (parts.some((part) => typeof part === 'object'))
      throw new SettingError(`${label} needs a value; put text in quotes, and write none as ''`);
    return [name, parseSetting(name, parts.join(), label)];
  });
  return Object.fromEntries(entries);
}
