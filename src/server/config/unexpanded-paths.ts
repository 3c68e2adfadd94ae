/** A shell expands nothing in a file, in a unit, or in --data-dir=~/data. The path then depends on the working directory. */

/** Matches ~/a, ~ann, /a/~/b, $A, ${A} and $(A). Names of Windows, such as RUNNER~1 and c$, do not match. */
const UNEXPANDED = /^~|[/\\]~([/\\]|$)|\$[a-z_{(]/i;

/** Returns a reason for each directory in which no new data may be created. */
export function unexpandedPaths({ dataDir, walDir }: { readonly dataDir: string; readonly walDir: string }): string[] {
  // By default, the log is within the data directory.
  const paths = {
    "data-dir": dataDir,
    "wal-dir": walDir.startsWith(`${dataDir}/`) ? walDir.slice(dataDir.length) : walDir,
  };
  return Object.entries(paths)
    .filter(([, path]) => UNEXPANDED.test(path))
    .map(([flag, path]) => `--${flag} has ${path}, but Quorate does not expand ~ or variables: write the full path`);
}
