/** A flag of `quorate console`. The first alternative skips quoted commands, which have their own flags. */
const START_FLAG =
  /`[^`]*`|--(?:endpoints|user|password|cacert|cert|key|metrics-urls|backups|timeline|history|archive-identity-file)(?![\w-])/g;

/** Adapts a message of the command line to the page, which has no field for a flag. */
export function forPage(message: string): string {
  const text = message.replace(
    "Choose with --to-revision.",
    "Enter another time, or restore a revision with `quorate recover`.",
  );
  const flags = [...new Set(text.match(START_FLAG))].filter((flag) => flag.startsWith("--"));
  if (flags.length === 0) return text;
  return `${text.replace(/\.$/, "")}. To set ${flags.join(" or ")}, start \`quorate console\` again.`;
}
