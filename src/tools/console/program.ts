/** The start of dist/program/console.js. That bundle shares no classes with main.js, so it reads the command line itself. */

import {
  applyDescription,
  consoleDescription,
  doctorDescription,
  dumpDescription,
  editDescription,
} from "../cli/etcdctl/bundled-commands.ts";
import { programOf } from "../cli/etcdctl/program.ts";
import type { ClientDeps, Run } from "../cli/subcommand.ts";

export const consoleProgram = (program: string): Run<ClientDeps> =>
  programOf(program, [
    { ...consoleDescription, load: async () => (await import("./command.ts")).serveConsole },
    { ...doctorDescription, load: async () => (await import("../doctor/command.ts")).doctor },
    { ...editDescription, load: async () => (await import("../cli/etcdctl/edit.ts")).edit },
    { ...dumpDescription, load: async () => (await import("../cli/key-files/dump.ts")).dump },
    { ...applyDescription, load: async () => (await import("../cli/key-files/apply.ts")).apply },
  ]);
