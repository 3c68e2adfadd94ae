import { execFileSync } from "node:child_process";
import { appendFileSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Place, quorate } from "../cluster.ts";
import { adjacentPorts } from "../ports.ts";
import { archiveIn, type Layout, type SiteFiles } from "./site-files.ts";

/** Runs `quorate certs` with further flags. That command cannot set an archive, so its line is added as in docs/three-machines.md. */
export async function generatedFiles(layout: Layout, flags: readonly string[]): Promise<SiteFiles> {
  const directory = mkdtempSync(join(tmpdir(), "quorate-sites-"));
  const path = (file: string): string => join(directory, "certs", file);
  const configFile = (name: string): string => path(`${name}/quorate.yaml`);
  const places: Place[] = [];
  for (const name of [...layout.voters, ...layout.replicas]) places.push(await withAdjacentPorts(name));
  const members = places.map(({ name, client }) => `${name}=127.0.0.1:${client}`);
  const words = ["certs", ...members, "--client", "root", "--replica", layout.replicas.join(), ...flags];
  execFileSync(quorate, words, { cwd: directory });
  if (layout.hasArchive) {
    for (const { name } of places) appendFileSync(configFile(name), `archive: ${archiveIn(directory)}\n`);
  }
  return {
    directory,
    tls: { ca: path("ca.crt"), cert: path("root/tls.crt"), key: path("root/tls.key") },
    password: readFileSync(path("root-password"), "utf8").trim(),
    hasStandby: true,
    configFile,
    dataDir: (name) => join(directory, `${name}.etcd`),
    prepare: async () => places,
    // The paths in these files begin at the working directory.
    commandFor: (file) => ["env", `--chdir=${directory}`, quorate, `--config-file=${file}`],
  };
}

async function withAdjacentPorts(name: string): Promise<Place> {
  const client = await adjacentPorts(2);
  return { name, client, peer: client + 1 };
}
