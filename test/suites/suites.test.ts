import { expect, test } from 'vitest';
import { commandsFor, omittedScripts, unmatched } from './suites.ts';

const KILL = 'test/e2e/durability/kill.test.ts';

test.for([
  [[], ['vitest run --project=quick -u']],
  [['test/cli', 'dev'], ['vitest run test/cli dev -u']],
  [[`./${KILL}`], [`npm run test:durability -- ./${KILL} -u`]],
  [
    ['test/e2e/amqp', 'test/amqp'],
    ['npm run test:amqp -- test/e2e/amqp -u', 'vitest run test/amqp -u'],
  ],
])('npm test with the files %j runs %j', ([files, commands]) => {
  expect(commandsFor(['-u', ...files], files).map((words) => words.join(' '))).toEqual(commands);
});

test('npm test names what it would not run', () => {
  expect(unmatched(['kill', `./${KILL}:12`, 'test/kil'], [KILL])).toEqual(['test/kil']);
  expect(omittedScripts(['test/aws', 'test/e2e/amqp', KILL])).toEqual(['test:aws']);
});
