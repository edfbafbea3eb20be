/** Must match package.json. */
export const VERSION = '0.5.0';
