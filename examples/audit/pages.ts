/** Pages through a tenant's events, newest first, as an application's audit view would: node pages.ts TENANT */
import process from 'node:process';
import { connect } from 'varve/client';

const PAGE = 100;
const stream = connect().stream(`audit.${process.argv[2]}`);

let before: number | undefined;
for (let isLast = false; !isLast;) {
  const page = [];
  for await (const event of stream.read({ newest: PAGE, before })) page.unshift(event);
  for (const event of page) console.log(`${event.offset} ${event.text()}`);
  before = page.at(-1)?.offset;
  isLast = page.length < PAGE;
}
