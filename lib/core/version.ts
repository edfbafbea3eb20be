/** Must match package.json. */
export const VERSION = '0.13.0';
