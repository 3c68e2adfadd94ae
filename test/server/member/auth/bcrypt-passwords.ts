export const COST = 4;
export const LONGEST = "abcdefgh".repeat(9);
export const PASSWORDS = ["", "\0", "a", "a\0b", "a\0c", "😀", "é".repeat(36), LONGEST.slice(0, 71), LONGEST];

/** The content of the recording `bcrypt`. */
export interface RecordedHashes {
  /** `matching` has those of PASSWORDS that the release accepts for the hash. */
  readonly hashes: readonly { password: string; hash: string; matching: string[] }[];
  /** A hash of LONGEST. */
  readonly ofVersion2a: string;
}
