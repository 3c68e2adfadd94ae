import type { Logger } from "../../../platform/logging/log.ts";
import { withSharedTls } from "../../../platform/network/address.ts";
import { CommandFailure, Exit, messageOf } from "../failure.ts";
import type { Flags } from "../flags.ts";

/** Returns the addresses in the SRV records of --discovery-srv, or else those of --endpoints. */
export async function discoveredEndpoints(flags: Flags, log: Logger): Promise<readonly string[]> {
  const domain = flags.text("discovery-srv");
  const given = withSharedTls(flags.list("endpoints"));
  if (domain === "") return given;
  const { resolveService } = await import("../../../platform/network/service-records.ts");
  const name = flags.text("discovery-srv-name");
  const suffix = name === "" ? "" : `-${name}`;
  const found: string[] = [];
  const failures: string[] = [];
  for (const [service, scheme] of [
    ["etcd-client-ssl", "https"],
    ["etcd-client", "http"],
  ]) {
    const record = `_${service}${suffix}._tcp.${domain}`;
    try {
      for (const { name, port } of await resolveService(record)) {
        found.push(`${scheme}://${name.replace(/\.$/, "")}:${port}`);
      }
    } catch (error) {
      failures.push(`error querying DNS SRV records for ${record}: ${messageOf(error)}`);
    }
  }
  if (found.length === 0) throw new CommandFailure(Exit.failed, failures.join("; "));
  if (flags.bool("insecure-discovery")) return found;
  const secure = found.filter((url) => url.startsWith("https:"));
  const ignored = found.filter((url) => !secure.includes(url));
  if (ignored.length > 0) log.warn({ endpoints: ignored }, "ignoring discovered insecure endpoints");
  return secure.length > 0 ? secure : given;
}
