/** Must match package.json. */
export const VERSION = '0.12.0';
