/** Attribute names that need an alias: the expression keywords, and the likely ones of DynamoDB's reserved words. */
const RESERVED = new Set(
  [
    'add and between delete in not or remove set',
    'base count cursor data end first hash key last list map name next object owner plan size start',
    'state status time token ttl value',
  ]
    .join(' ')
    .split(' '),
);

export function isReserved(name: string): boolean {
  return RESERVED.has(name.toLowerCase());
}
