/** The flags of V8 are no stable interface, so only the versions of Node and the system on which they were tested get them. */
export function isTested({ version, platform }: { readonly version: string; readonly platform: string }): boolean {
  return platform === "linux" && /^v(20|22|24|26)\./.test(version);
}
