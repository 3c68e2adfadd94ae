import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { inheritedDescriptors } from "../../../platform/process/inherited-descriptors.ts";

/** A command is loaded before it connects. */
const inherited = inheritedDescriptors();

const BASH = "/bin/bash";

/**
 * Starts the program of `lock` or `watch`. As under etcdctl, it keeps the user's variables, descriptors and limit of open files,
 * and the effect of nohup.
 */
export function startProgram(
  [name = "", ...words]: readonly string[],
  variables: NodeJS.ProcessEnv,
  { passesInput = false } = {},
): ChildProcess {
  const stdio = Array.from({ length: Math.max(2, ...inherited) + 1 }, (_, fd) =>
    (fd === 0 && passesInput) || fd === 1 || fd === 2 || inherited.includes(fd) ? fd : ("ignore" as const),
  );
  const env = withCallerVariables(variables);
  const openFiles = Number(variables["QUORATE_CALLER_OPEN_FILES"]);
  // Node can pass neither of these on, but a shell can. The only listener for SIGHUP is one that ignores the signal.
  const steps = [
    ...(process.listenerCount("SIGHUP") > 0 ? ['trap "" HUP'] : []),
    ...(openFiles > 0 ? [`ulimit -Sn ${openFiles}`] : []),
  ];
  if (steps.length === 0) return spawn(name, words, { stdio, env });

  const script = (): string[] => ["-c", [...steps, 'exec "$0" "$@"'].join("; "), name, ...words];
  // dash drops the variables whose names are no identifiers, and bash passes them on.
  const needsBash = Object.keys(env).some((each) => !/^[A-Za-z_]\w*$/.test(each)) && existsSync(BASH);
  if (!needsBash) return spawn("/bin/sh", script(), { stdio, env });
  // bash would run the file that this variable names.
  const { BASH_ENV, ...others } = env;
  if (BASH_ENV !== undefined) steps.push(`export BASH_ENV='${BASH_ENV.replaceAll("'", "'\\''")}'`);
  return spawn(BASH, ["--norc", ...script()], { stdio, env: others });
}

/** Restores the variables that the shell of bin/quorate has dropped, and removes the notes of that script. */
function withCallerVariables(variables: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const parts: string[] = [];
  const next = (): string | undefined => variables[`QUORATE_CALLER_VARIABLES_${parts.length}`];
  for (let part = next(); part !== undefined; part = next()) parts.push(part);
  const saved = Buffer.from(parts.join(""), "base64").toString();
  return Object.fromEntries([
    ...Array.from(saved.matchAll(/([^=\0]+)=([^\0]*)\0/g), ([, name, value]) => [name, value]),
    ...Object.entries(variables).filter(([name]) => !name.startsWith("QUORATE_CALLER_")),
  ]);
}
