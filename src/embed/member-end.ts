/** Why a member no longer runs. */
export type MemberEnd =
  /** The program stopped it. */
  | { readonly reason: "stopped" }
  /** It was removed from its cluster. Its data directory is of no more use. */
  | { readonly reason: "removed" }
  /** It could not go on, for example because the disk has failed. The other members continue. */
  | { readonly reason: "failed"; readonly error: unknown };
