/** Must match package.json. */
export const VERSION = '0.6.0';
