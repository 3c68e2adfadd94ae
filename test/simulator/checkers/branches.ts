/** Whether a member logs that it has found another branch, or withdraws for it. Without an operator's mistake, that is a false alarm. */
export function isAboutBranches(message: string): boolean {
  return /^(the log of (a peer|this member) differs|a message of a peer contradicts)/.test(message);
}
