/** bench/results.md: programs write what is between the marks of a section, and the rest is edited by hand. */

const marksOf = (section: string): [string, string] => [
  `<!-- ${section}: generated -->\n`,
  `<!-- end of ${section} -->\n`,
];

/** Returns the page with new figures in a section. `page` is undefined if there is no file yet. */
export function withSection(page: string | undefined, section: string, figures: string): string {
  const [start, end] = marksOf(section);
  const text = page ?? `# Measured results\n\n${start}${end}`;
  const from = text.indexOf(start) + start.length;
  const to = text.indexOf(end);
  if (from < start.length || to < from) throw new Error(`results.md has no marks for the section ${section}`);
  return `${text.slice(0, from)}\n${figures}\n${text.slice(to)}`;
}

export function sectionOf(page: string, section: string): string {
  const [start, end] = marksOf(section);
  return page.slice(page.indexOf(start) + start.length, page.indexOf(end)).trim();
}

export const NOT_MEASURED = "This section has not been measured.\n";

/** Says whether the page is complete and of one commit. Each measured section begins with its command, its commit and its Node. */
export function originOf(page: string): string {
  const commits = [...new Set(page.match(/(?<=^`node .*` at )[\w-]+/gm))];
  const gaps = page.includes(NOT_MEASURED) ? ["**Some sections have not been measured.**\n"] : [];
  if (commits.length > 1) return `${gaps}**This page mixes figures of the commits ${commits.join(", ")}.**\n`;
  return [...gaps, ...commits.map((commit) => `All tables are of the commit ${commit}.\n`)].join("");
}
