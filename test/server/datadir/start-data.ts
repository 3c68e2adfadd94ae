import { Observer } from "../../../src/platform/metrics/observer.ts";
import type { Config } from "../../../src/server/config/config.ts";
import type { BootDeps } from "../../../src/server/datadir/start/bootstrap.ts";
import type { MemberData } from "../../../src/server/datadir/start/member-data.ts";
import type { Host } from "../../../src/server/lifecycle/host.ts";
import { MemberRunner } from "../../../src/server/lifecycle/runner.ts";

export type StartDeps = BootDeps & Pick<Host, "askPeer" | "resolveHost" | "adoption">;

/** Runs the loop of a member until it would begin to take part in Raft, and returns its open data instead. */
export function startData(config: Config, deps: StartDeps): Promise<MemberData> {
  return new Promise((resolve, reject) => {
    const onOpened = (data: MemberData) => new Promise<never>(() => resolve(data));
    const host = { ...deps, observer: new Observer(), onOpened } as unknown as Host;
    new MemberRunner(config, host, { onFatal: reject, onRemoved: reject }).start().catch(reject);
  });
}
