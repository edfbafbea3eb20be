/** Compares the prices in the README and in the manual with what `varve cost` prints. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const PAGE = readFileSync('docs/cost-and-speed.md', 'utf8');
const REFERENCE = readFileSync('docs/reference/costs.md', 'utf8');

function reportOf(flags: string): string {
  const command = ['lib/cli/varve.ts', 'cost', ...flags.split(' ')];
  return execFileSync(process.execPath, command, { encoding: 'utf8' });
}

/** A flag of `changes` replaces the same one of `flags`. */
function varied(flags: string, changes: string): string {
  const words = changes.split(' ');
  const kept = flags.split(/ (?=--)/).filter((flag) => !words.includes(flag.split(' ')[0]));
  return [...kept, changes].join(' ');
}

function peerPrice(name: string, flags: string): number {
  return dollars(new RegExp(`^${name} +\\$(\\S+)`, 'm').exec(reportOf(flags))[1]);
}

function priceOf(flags: string): { monthly: number; perMillion: number } {
  const report = reportOf(flags);
  const [, monthly, perMillion] = /^Varve .*?\$(\S+) .* \$(\S+) per million/m.exec(report);
  return { monthly: dollars(monthly), perMillion: dollars(perMillion) };
}

function dollars(text: string): number {
  return Number(text.replaceAll(',', ''));
}

test('the README repeats the headlines of the manual', () => {
  const readme = readFileSync('README.md', 'utf8');
  const [, price] = /in batches of 100 \| (\S+) \|/.exec(PAGE);
  const [, volume] = /hour after hour \| \| (\d+) \|/.exec(
    readFileSync('docs/capacity.md', 'utf8'),
  );

  expect(readme).toContain(`cost [${price}](`);
  expect(readme).toContain(`takes [${volume} MiB a second](`);
});

test('the README and the cost page have the bills of the small application', () => {
  const [, command] = /npx varve cost (--.+?)\n```/s.exec(PAGE);
  const [table] = /\| Variation of the small application .+?\n\n/s.exec(REFERENCE);
  const flags = command.replace(/\\\s+/, '');
  const bill = `$${Math.round(priceOf(flags).monthly)} a month`;
  const rows = [...table.matchAll(/`(--.+?)` \| \$(\S+) \|/g)];

  const readme = readFileSync('README.md', 'utf8');
  const sqs = `$${Math.round(peerPrice('SQS', flags))}`;
  expect(readme).toContain(`${bill} from publish to handler, where SQS costs ${sqs},`);
  expect(PAGE).toContain(`${bill}, where SQS costs ${sqs}.`);
  expect(rows).not.toEqual([]);
  for (const [, added, price] of rows)
    expect(dollars(price), added).toBe(Math.round(priceOf(varied(flags, added)).monthly));
});

test('each opening price of the cost page is that of the command beside it', () => {
  const rows = [...PAGE.matchAll(/^\| A million .* \| \$(\S+) \| .*`varve cost (.+)` \|$/gm)];

  expect(rows).not.toEqual([]);
  for (const [, price, flags] of rows)
    expect(dollars(price), flags).toBe(priceOf(flags).perMillion);
});

test('each monthly price of a stream is that of its flags', () => {
  const [section] = /## Settings of a stream.+?\n## /s.exec(REFERENCE);
  const rows = [...section.matchAll(/^\| `(--.+?)` \| \$(\S+) \|/gm)];

  expect(rows).not.toEqual([]);
  for (const [, flags, price] of rows)
    expect(dollars(price), flags).toBe(Math.round(priceOf(flags).monthly));
});

test.for([
  ['delayed messages', '--delayed'],
  ['keyed batches', '--messages-per-second'],
])('each price of %s is that of its flags', ([, first]) => {
  const pattern = new RegExp(`Flags besides \`(${first}.+?)\`(.+?)\n\n`, 's');
  const [, shared, table] = pattern.exec(REFERENCE);
  const rows = [...table.matchAll(/`(--.+?)` \| \$(\S+) \|/g)];

  expect(rows).not.toEqual([]);
  for (const [, flags, price] of rows)
    expect(dollars(price), flags).toBe(Math.round(priceOf(`${shared} ${flags}`).monthly));
});

test('the price of reminders is that of the command above it', () => {
  const page = readFileSync('docs/delays.md', 'utf8');
  const [, flags, price] = /npx varve cost (.+?)\n```.+?\*\*\$(\S+) a month/s.exec(page);

  expect(dollars(price)).toBe(Math.round(priceOf(flags.replace(/\\\s+/, '')).monthly));
});

test('the prices of a bus are those of the command above them', () => {
  const [, flags] = /## A bus.+?npx varve cost (.+?)\n/s.exec(REFERENCE);
  const { monthly, perMillion } = priceOf(flags);
  const own = `$${Math.round(monthly)} a month`;
  const eventBridge = `$${Math.round(peerPrice('EventBridge', flags))}`;
  const added = perMillion - priceOf(varied(flags, '--readers 6')).perMillion;

  expect(REFERENCE).toContain(`${own}, where EventBridge costs ${eventBridge},`);
  expect(REFERENCE).toContain(`about $${added.toFixed(1)}0 per million`);
  expect(readFileSync('docs/aws-services.md', 'utf8')).toContain(`${own}, against ${eventBridge}]`);
});

test('the prices of the analytics pipeline are those of the command above them', () => {
  const page = readFileSync('docs/analytics.md', 'utf8');
  const [, command, table] = /npx varve cost (.+?)\n```\n\n(.+?)\n\n/s.exec(page);
  const flags = command.replace(/\\\s+/, '');
  const rows = [...table.matchAll(/^\| (.+?)(?: with `(.+)`.*)? \| \$(\S+) \|$/gm)];

  expect(rows).toHaveLength(5);
  for (const [row, name, changes, price] of rows) {
    const shown = name === 'Varve' ? 'Varve on .+?' : name;
    const monthly = peerPrice(shown, changes ? varied(flags, changes) : flags);
    expect(dollars(price), row).toBe(Math.round(monthly));
  }
});
