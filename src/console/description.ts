import type { Description } from "../cli/etcdctl/command.ts";
import { doctorFlags } from "../doctor/flags.ts";

export const consoleDescription: Description = {
  name: "console",
  args: "[NAME]",
  about: "see the cluster and mend it, in the browser",
  notes: [
    "The page is served on 127.0.0.1 until Ctrl-C, and has the permissions of these flags. NAME is shown in the page.",
    "Further clusters follow after --, each with its name and its own flags. Variables apply only to the first:",
    "  quorate console test --endpoints test1:2379 -- live --endpoints live1:2379 --user root",
  ],
  flags: [
    { name: "port", kind: "number", help: "port of the page (default: 2378, or any free one if that is in use)" },
    { name: "no-browser", kind: "bool", help: "only print the address" },
    ...doctorFlags,
  ],
};
