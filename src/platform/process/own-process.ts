import { isSea } from "node:sea";
import { nameProcess } from "./process-name.ts";

/** Sets the name, the signals and the variables of the process. Only the program may call this, and not the library. */
export function setUpProcess(): void {
  nameProcess();
  // etcd ignores this signal. Node would open its debugger, which lets every local user run code in this process.
  process.on("SIGUSR1", () => undefined);
  if (!isSea()) return;
  surviveHangUp();
  // src/executable/prepare.ts hides this variable from Node, which would read the file at every start.
  const { env } = process;
  if (env.QUORATE_EXTRA_CA_CERTS !== undefined) env.NODE_EXTRA_CA_CERTS = env.QUORATE_EXTRA_CA_CERTS;
  delete env.QUORATE_EXTRA_CA_CERTS;
}

/**
 * Node makes every signal end the process again, so only bin/quorate can know that nohup has started it. The executable
 * goes by the other thing that nohup does: it leaves the program without a terminal.
 */
function surviveHangUp(): void {
  const { isatty } = process.getBuiltinModule("node:tty");
  if (![0, 1, 2].some(isatty)) process.on("SIGHUP", () => undefined);
}
