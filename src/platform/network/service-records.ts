/** Looks up SRV records. Node applies the search domains of the resolver only to lookups of addresses. */
import { promises as dns, type SrvRecord } from "node:dns";
import { readFile } from "node:fs/promises";
import { hostname } from "node:os";

/** Returns the records of the first name that has some. Otherwise rejects with the error for the name as it was given. */
export async function resolveService(name: string): Promise<readonly SrvRecord[]> {
  // Without a readable file, resolvers use their defaults.
  const settings = await readFile("/etc/resolv.conf", "utf8").catch(() => "");
  let failure: unknown;
  for (const candidate of namesToTry(name, settings, hostname())) {
    try {
      return await dns.resolveSrv(candidate);
    } catch (error) {
      if (candidate === name) failure = error;
    }
  }
  throw failure;
}

/** Returns the names in the order of resolv.conf(5). `settings` is the text of that file. */
export function namesToTry(name: string, settings: string, ownHost: string): readonly string[] {
  if (name.endsWith(".")) return [name];
  let domains = [ownHost.split(".").slice(1).join(".")];
  let leastDots = 1;
  for (const line of settings.split("\n")) {
    const [keyword, ...values] = line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/);
    if (keyword === "search" || keyword === "domain") domains = values;
    if (keyword === "options") leastDots = Number(/.*\bndots:(\d+)/.exec(values.join(" "))?.[1] ?? leastDots);
  }
  const searched = domains.filter((domain) => domain !== "" && domain !== ".").map((domain) => `${name}.${domain}`);
  return name.split(".").length > leastDots ? [name, ...searched] : [...searched, name];
}
