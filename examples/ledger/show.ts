/** Prints both projections. */
import { openProjection } from './projection.ts';

for (const name of ['balances', 'reserves']) {
  const projection = await openProjection(name);
  console.log(name, JSON.stringify(projection.rows()));
}
