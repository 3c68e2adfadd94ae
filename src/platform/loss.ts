/** What a recovery gives up. The operator accepts it with an answer, or beforehand with its flag. */
export interface Loss {
  /** A whole sentence without its full stop. */
  readonly text: string;
  /** With its dashes. */
  readonly flag: string;
}

/** Resolves if the operator accepts all these losses, and rejects otherwise. A command calls it at most once. */
export type AskOnce = (losses: readonly Loss[]) => Promise<void>;
