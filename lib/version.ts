/** Must match package.json. */
export const VERSION = '0.2.0';
