/** Writes docs/commands.md from the declarations of the commands. With --check it only reports whether that is needed. */
import { commonFlags, descriptionOf } from "../../src/tools/cli/about/help.ts";
import { catalogOf } from "../../src/tools/cli/catalog.ts";
import { type LoadedCommand, loadCommand } from "../../src/tools/cli/command.ts";
import { writeGenerated } from "./generated-file.ts";

const INTRODUCTION = `# Command reference

This page has the help of every command, as \`quorate help COMMAND\` prints it. \`npm run generate\` writes it from the source.
[Command line](command-line.md) introduces the commands, and [Flags](flags.md) lists the flags that start a member.

## Global flags

All commands for a running cluster have these flags.
`;

const block = (text: string): string => `\`\`\`text\n${text}\`\`\`\n`;

function sectionOf(command: LoadedCommand): string {
  const others = command.programs.filter((program) => program !== "quorate").map((program) => `\`${program}\``);
  const availability = others.length === 0 ? [] : [`Also a command of ${others.join(" and ")}.\n`];
  return [`### ${command.name}\n`, ...availability, block(descriptionOf("quorate", command))].join("\n");
}

const commands = await Promise.all(catalogOf("quorate").map(loadCommand));
const tasks = [...new Set(commands.map(({ task }) => task))].flatMap((task) => [
  `## ${task}\n`,
  ...commands.filter((command) => command.task === task).map(sectionOf),
]);
writeGenerated("docs/commands.md", [INTRODUCTION, block(commonFlags()), ...tasks].join("\n"));
