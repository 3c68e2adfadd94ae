/**
 * The rule for a prefix whose keys are deleted, overwritten, copied or granted. The library, the commands and the console share it.
 * It catches an empty variable and a forgotten separator, which both reach the keys of other applications.
 */

/** Returns sentences that say what is wrong with the prefix, or undefined. The caller adds its way to allow such a prefix. */
export function prefixFault(prefix: string, name = "The prefix"): string | undefined {
  if (prefix === "") return `${name} is empty, so it matches all keys.`;
  if (!/[\p{L}\p{N}]\p{M}*$/u.test(prefix)) return undefined;
  const [own, other, folder] = [prefix, `${prefix}2`, `${prefix}/`].map((each) => JSON.stringify(each));
  return `${name} ${own} also matches the keys of ${other}. For a folder, write ${folder}.`;
}
