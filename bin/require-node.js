/** Importing this ends the process on an older Node, which would otherwise fail at some missing feature. */
const NODE_MAJOR_MIN = 26;

if (Number.parseInt(process.versions.node, 10) < NODE_MAJOR_MIN) {
  process.stderr.write(
    `varve: Node ${NODE_MAJOR_MIN} or newer is needed, but this is ${process.version}\n`,
  );
  process.exit(1);
}
