/** bench/results.md: programs write what is between the marks of a section, and the rest is edited by hand. */

/** Returns the page with new figures in a section. */
export function withSection(page: string, section: string, figures: string): string {
  const [start, end] = [`<!-- ${section}: generated -->\n`, `<!-- end of ${section} -->\n`];
  const from = page.indexOf(start) + start.length;
  const to = page.indexOf(end);
  if (from < start.length || to < from) throw new Error(`results.md has no marks for the section ${section}`);
  return `${page.slice(0, from)}\n${figures}\n${page.slice(to)}`;
}
