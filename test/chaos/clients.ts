/** Starts the processes of the clients (clients/process.ts), which record their history in the directory of a round. */
import { Helper } from "../support/helper.ts";
import type { ClientDesk } from "./clients/process.ts";
import { PASSWORD, type Settings } from "./clients/site.ts";
import { now, recordEvent } from "./events.ts";
import { NO_OPTIMIZER } from "./programs.ts";

export type Clients = Awaited<ReturnType<typeof startClients>>;

/** The cluster must be new, and serve requests until this has resolved. */
export async function startClients(settings: Omit<Settings, "role">) {
  const start = (role: Settings["role"]): Helper<ClientDesk> => {
    const words = [JSON.stringify({ ...settings, role })];
    const helper = new Helper<ClientDesk>("process.ts", "test/chaos/clients", words, [NO_OPTIMIZER]);
    void helper.ended.then((ending) => {
      const text = `the process of the clients "${role}" has ended with ${ending}`;
      if (ending !== 0) recordEvent(settings.directory, { kind: "problem", text, at: now() });
    });
    return helper;
  };
  const watches = start("watches");
  const writers = [start("keys"), start("sessions")];
  const all = [watches, ...writers];
  await watches.ask("setUp");
  await Promise.all(all.map((each) => each.ask("start")));
  return {
    root: settings.withUsers ? { name: "root", password: PASSWORD } : undefined,
    /** Compacts as far as the checkers allow, which need every revision. Returns what has happened. */
    compact: () => watches.ask("compact"),
    /** Stops the requests, waits for leases to expire, reads all keys at each member, and lets the watches catch up. */
    async finish(): Promise<void> {
      // The journal ends last, so that it has every revision that any client has seen.
      await Promise.all(writers.map((each) => each.ask("finish")));
      await watches.ask("finish");
      await Promise.all(all.map((each) => each.end()));
    },
  };
}
