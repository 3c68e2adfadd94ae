/** What the files of `quorate certs --systemd` need to fit systemd/quorate.service. */
import type { Folder } from "./folder.ts";

export const SERVICE_DATA = "/var/lib/quorate";
/** In the unit's LogsDirectory=. An audit log among the data would prevent a restore into that directory, and be deleted with it. */
export const SERVICE_AUDIT_LOG = "/var/log/quorate-audit/audit.log";
/** The folder of a member is installed below this one. */
export const SERVICE_FILES = "/etc/quorate";

/** The commands that install a member's folder, so that the user of the unit can read its files but not change them. */
export const INSTALLATION = [
  "Copy each member's folder NAME to its machine, and run there:",
  `  sudo install -D -g quorate -m 0640 -t ${SERVICE_FILES}/NAME NAME/*`,
  `  sudo mv ${SERVICE_FILES}/NAME/quorate.yaml /etc/quorate.yaml`,
  "  sudo systemctl enable --now --no-block quorate",
];

/** Whether a configuration file has the paths of the unit. */
export function isForService(folder: Folder, file: string): boolean {
  const text = folder.text(file);
  return text.includes(`key-file: ${SERVICE_FILES}/`) && /^data-dir: ["']?\//m.test(text);
}
