/** Must match package.json. */
export const VERSION = '0.11.0';
