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
