/** Separates the options of `quorate force-new-cluster` and `quorate set-voters` from the flags of the member. */

export interface PeerOptions {
  isLossConfirmed: boolean;
  keepsRevision: boolean;
  overridesLife?: boolean;
  skipsArchived?: boolean;
  voters: string[] | undefined;
}

export function splitOptions(command: string, words: readonly string[]): { flags: string[]; options: PeerOptions } {
  const options: PeerOptions = { isLossConfirmed: false, keepsRevision: false, voters: undefined };
  const forces = command === "force-new-cluster";
  const flags: string[] = [];
  const rest = [...words];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (forces && word === "--confirm-lost") options.isLossConfirmed = true;
    else if (forces && word === "--keep-revision") options.keepsRevision = true;
    else if (forces && word === "--even-if-alive") options.overridesLife = true;
    else if (forces && word === "--skip-archived-writes") options.skipsArchived = true;
    else if (/^--voters(=|$)/.test(word)) {
      const hasNext = word === "--voters" && !rest[0]?.startsWith("-");
      const list = (hasNext ? rest.shift() : word.slice("--voters=".length)) ?? "";
      options.voters = [...(options.voters ?? []), ...list.split(",").map((name) => name.trim())];
    } else flags.push(word);
  }
  return { flags, options };
}
