/** Importing this ends the process on an older Node. Early releases of Node 26 accept a truncated zstd body. */
const NODE_MIN = '26.15';

if (process.versions.node.localeCompare(NODE_MIN, 'en', { numeric: true }) < 0) {
  process.stderr.write(
    `varve: Node ${NODE_MIN} or newer is needed, but this is ${process.version}\n`,
  );
  process.exit(1);
}
