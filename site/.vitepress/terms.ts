/**
 * The terms that the search looks for in place of one word of a query. It skips the words that every page has, and adds the manual's
 * term for a usual synonym.
 *
 * VitePress sends the text of this function to the browser, so it cannot use other names of this file.
 */
export function termsOf(word: string): string[] {
  const term = word.toLowerCase();
  if (/^(a|an|the|to|of|in|is|are|do|does|i|my|how|can|t|s)$/.test(term)) return [];
  // With a capital letter, it may be the runtime.
  if (word === "Node") return ["node"];
  if (term === "node" || term === "nodes") return ["member", "nodes"];
  const synonyms = new Map([
    ["datacenter", "site"],
    ["datacentre", "site"],
    ["k8s", "kubernetes"],
    ["majority", "quorum"],
    ["mtls", "tls"],
    ["ssl", "tls"],
  ]);
  return [term, synonyms.get(term) ?? []].flat();
}
