import { expect } from "vitest";
import { type Cluster, quorate } from "../../support/cluster.ts";
import { type CommandResult, run } from "../../support/etcdctl.ts";

/** Runs commands with the endpoints of a cluster, which may start later. */
export function commandsFor(clusterOf: () => Cluster) {
  function type(words: readonly string[], env: NodeJS.ProcessEnv = {}, program = quorate): Promise<CommandResult> {
    const patient = { ETCDCTL_COMMAND_TIMEOUT: "60s", ETCDCTL_DIAL_TIMEOUT: "60s" };
    return run(program, words, { env: { ETCDCTL_ENDPOINTS: clusterOf().endpoints.join(), ...patient, ...env } });
  }

  async function printed(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await type(words);
    expect(`${stderr}${code}`).toBe("0");
    return stdout;
  }

  return { type, printed };
}
