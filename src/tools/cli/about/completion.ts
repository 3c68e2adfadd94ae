import { flags as memberFlags } from "../../../server/config/flags.ts";
import { type Command, type LoadedCommand, loadCommand, type Program } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { badArguments } from "../failure.ts";
import { flagsOf } from "../shared-flags.ts";

export const completion: Command = {
  args: "bash|zsh|fish",
  about: "print a script that completes commands in a shell",
  examples: ["bash"],
  run: onCluster(async ({ args, program, catalog, deps }) => {
    const [shell = "", ...more] = args;
    const script = { bash, zsh, fish }[shell];
    if (script === undefined || more.length > 0) {
      throw badArguments("completion needs the name of a shell: bash, zsh or fish");
    }
    deps.out(script(program, choicesIn(program, await Promise.all(catalog.map(loadCommand)))));
  }),
};

interface Choice {
  readonly word: string;
  readonly about: string;
}

/** What can follow after the words of a command, such as "lease grant". */
type Choices = ReadonlyMap<string, readonly Choice[]>;

function choicesIn(program: Program, commands: readonly LoadedCommand[]): Choices {
  const found = new Map<string, Choice[]>([["", []]]);
  for (const command of commands) {
    const [first = "", second] = command.name.split(" ");
    const top = found.get("") as Choice[];
    if (second === undefined) top.push({ word: first, about: command.about });
    else {
      if (!top.some(({ word }) => word === first)) top.push({ word: first, about: `commands for ${first}` });
      found.set(first, [...(found.get(first) ?? []), { word: second, about: command.about }]);
    }
    const flags = [...flagsOf(program, command), ...(command.takesMemberFlags ? memberFlags : [])];
    const choices = flags.map(({ name, help }) => ({ word: `--${name}`, about: help }));
    found.set(command.name, choices);
  }
  return found;
}

/** The shell sees the words before the cursor without flags. More words than those of the command are its arguments. */
const pattern = (words: string, [next]: readonly Choice[]): string =>
  next?.word.startsWith("--") ? `"${words}"|"${words} "*` : `"${words}"`;

const bash = (
  program: string,
  choices: Choices,
): string => `# ${program} completion for bash. Load it with: source <(${program} completion bash)
_${program}() {
  local word words path= current="\${COMP_WORDS[COMP_CWORD]}"
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$word" in -*) ;; *) path="$path\${path:+ }$word" ;; esac
  done
  case "$path" in
${[...choices].map(([words, next]) => `    ${pattern(words, next)}) words="${next.map(({ word }) => word).join(" ")}" ;;`).join("\n")}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _${program} ${program}
`;

const zsh = (program: string, choices: Choices): string => `#compdef ${program}
# ${program} completion for zsh. Load it with: source <(${program} completion zsh)
_${program}() {
  local -a before next
  before=(\${words[2,CURRENT-1]:#-*})
  case "\${(j: :)before}" in
${[...choices]
  .map(([words, next]) => {
    const items = next.map(({ word, about }) => `'${`${word}:${about}`.replaceAll("'", "'\\''")}'`);
    return `    ${pattern(words, next)}) next=(${items.join(" ")}) ;;`;
  })
  .join("\n")}
  esac
  _describe command next || _files
}
compdef _${program} ${program}
`;

function fish(program: string, choices: Choices): string {
  const lines = [`# ${program} completion for fish. Load it with: ${program} completion fish | source`];
  const text = (words: string): string => `'${words.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
  for (const [words, next] of choices) {
    const seen = words.split(" ").filter((word) => word !== "");
    const condition =
      words === "" ? "__fish_use_subcommand" : seen.map((word) => `__fish_seen_subcommand_from ${word}`).join("; and ");
    for (const { word, about } of next) {
      const what = word.startsWith("--") ? `-l ${word.slice(2)}` : `-f -a ${word}`;
      lines.push(`complete -c ${program} -n ${text(condition)} ${what} -d ${text(about)}`);
    }
  }
  return `${lines.join("\n")}\n`;
}
