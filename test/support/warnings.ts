/** A busy machine causes these warnings, whatever the settings are. */
const SLOWNESS = /took too long|^slow fdatasync$|^request stats$|^more requests were slow/;

/** Returns the messages of a member's log from the level "warn" on, except for those about slowness. */
export function warningsIn(log: string): string[] {
  return log
    .split("\n")
    .filter((line) => /"level":"(warn|error|fatal)"/.test(line))
    .map((line) => (JSON.parse(line) as { msg: string }).msg)
    .filter((message) => !SLOWNESS.test(message));
}
