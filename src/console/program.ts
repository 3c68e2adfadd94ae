/** The start of dist/program/console.js. That bundle shares no classes with main.js, so it reads the command line itself. */

import { programOf } from "../cli/etcdctl/program.ts";
import type { ClientDeps, Run } from "../cli/subcommand.ts";
import { doctorDescription } from "../doctor/description.ts";
import { consoleDescription } from "./description.ts";

export const consoleProgram = (program: string): Run<ClientDeps> =>
  programOf(program, [
    { ...consoleDescription, load: async () => (await import("./command.ts")).serveConsole },
    { ...doctorDescription, load: async () => (await import("../doctor/command.ts")).doctor },
  ]);
