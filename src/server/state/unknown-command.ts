/**
 * The log contains a command that this version does not know. Other members may apply it. If this member skipped it,
 * its state would differ from theirs from then on, so the member must stop before that entry.
 */
export class UnknownCommandError extends Error {
  override readonly name = "UnknownCommandError";
  /** Names the command in messages to the operator. */
  readonly what: string;

  constructor(what: string, index?: number) {
    super(index === undefined ? what : messageFor(what, index));
    this.what = what;
  }
}

function messageFor(what: string, index: number): string {
  return (
    `entry ${index} of the log holds ${what}, which this version of Quorate cannot apply. The member stopped before that ` +
    "entry, and its data is intact. Start it with a version that supports the command, or remove the member from the " +
    "cluster and add one that does. If etcd wrote the entry, run quorate adopt --back DATA-DIR, and start etcd on the directory"
  );
}
