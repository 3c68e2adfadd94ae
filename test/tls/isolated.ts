import { mkdirSync } from "node:fs";
import type { CertificateFiles } from "../support/certificates.ts";

const PLACES = ["/etc/hosts", "/etc/resolv.conf", "/etc/ssl/certs"];
const NAMESPACE = ["--map-root-user", "--mount", "sh", "-c"];

/**
 * Returns the arguments of `unshare` that precede a command. The command then finds 127.0.0.1 for these host names, and
 * asks no name server outside of this machine. Its operating system trusts the files in `system/` of `files`.
 */
export function isolation(files: CertificateFiles, hosts: readonly string[]): string[] {
  const system = `${files.directory}/system`;
  mkdirSync(system);
  const own = [
    files.text("hosts", `127.0.0.1 ${hosts.join(" ")}\n`),
    files.text("resolv.conf", "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n"),
    system,
  ];
  const mounts = PLACES.map((path, i) => `mount --bind '${own[i]}' ${path}`);
  return [...NAMESPACE, `${mounts.join(" && ")} && exec "$@"`, "sh"];
}
