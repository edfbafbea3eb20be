/** Must match package.json. */
export const VERSION = '0.7.0';
