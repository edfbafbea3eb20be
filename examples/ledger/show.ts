/** Prints the named projections. */
import process from 'node:process';
import { hasProjection, openProjection } from './projection.ts';

for (const name of process.argv.slice(2)) {
  if (await hasProjection(name)) {
    using projection = await openProjection(name);
    await projection.checkAllSources();
    console.log(name, JSON.stringify(projection.rows()));
  } else {
    console.error(`this folder has no model named ${name}; check the name, or run its projection`);
    process.exitCode = 1;
  }
}
