/** Releases up to 0.12.0 also stored the time zones that only `Intl` knows, because IANA has retired them. */

/** System V named a zone by its hours behind UTC. These are the places of those that have summer time. */
const SYSTEM_V_PLACES: Readonly<Record<string, string>> = {
  4: 'America/Halifax',
  5: 'America/New_York',
  6: 'America/Chicago',
  7: 'America/Denver',
  8: 'America/Los_Angeles',
  9: 'America/Anchorage',
};

/** Throws for a name that no release accepted. */
export function successorZone(retired: string): string {
  const { timeZone } = new Intl.DateTimeFormat('en', { timeZone: retired }).resolvedOptions();
  const [, hours, summer] = /^SystemV\/[A-Z]ST(\d+)([A-Z]DT)?$/.exec(timeZone) ?? [];
  if (hours === undefined) return timeZone;
  return (summer && SYSTEM_V_PLACES[hours]) || `Etc/GMT+${hours}`;
}
