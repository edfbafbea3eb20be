export const bytes = (text: string) => new TextEncoder().encode(text);

export function parses(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
