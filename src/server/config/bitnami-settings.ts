/**
 * Recognizes the settings that the scripts of Bitnami's image carry out before they start etcd. Quorate does not carry them out. It
 * only finds those without which a cluster would be empty or open.
 */
import { isLocal, isSecureUrl } from "../../platform/network/address.ts";
import type { FlagReader } from "./flag-reader.ts";
import { isOwnFlag } from "./flags.ts";
import type { Container } from "./image-volumes.ts";
import { kindOf } from "./known-flags.ts";
import { isRunByBitnami } from "./root-password.ts";
import type { Ignored, Settings } from "./settings.ts";
import { type Environment, variableOf } from "./sources.ts";

const CONFIG_FILE = "/opt/bitnami/etcd/conf/etcd.yaml";
const WHY = "only Bitnami's image reads it";

export const isYes = (value = ""): boolean => /^(yes|true|1)$/i.test(value);

/** The scripts write ETCD_CFG_NAME into a configuration file, and read ETCD_NAME from the file in ETCD_NAME_FILE. */
function flagMeantBy({ label }: Ignored): string | undefined {
  const [, inConfig, inFile] = /^ETCD_(?:CFG_(\w+)|(\w+)_FILE)$/.exec(label) ?? [];
  const flag = (inConfig ?? inFile)?.toLowerCase().replaceAll("_", "-");
  if (flag === undefined || inConfig !== undefined) return flag;
  return kindOf(flag) !== undefined && kindOf(`${flag}-file`) === undefined ? flag : undefined;
}

export const isOfBitnami = (setting: Ignored): boolean => flagMeantBy(setting) !== undefined;

/** The scripts carry out their own variables, and export those of etcd's flags even if they are empty or a file replaces them. */
export function isLeftToScripts(env: Environment, setting: Ignored, flag: string): boolean {
  return isRunByBitnami(env) && (isOfBitnami(setting) || (setting.label === variableOf(flag) && !isOwnFlag(flag)));
}

/** Gives a variable of Bitnami's image the path that its setting has in a configuration file. */
export function withMeantPath(setting: Ignored): Ignored {
  const flag = flagMeantBy(setting);
  return flag === undefined ? setting : { ...setting, path: flag.split(/(?<=^client|^peer)-/), why: WHY };
}

const useInstead = ({ label }: Ignored, flag: string): string =>
  `${label} is ignored, because ${WHY}: replace it by ${variableOf(flag)}`;

/** Returns the reasons why a new cluster would lack data that the variables ask for. */
export function dataOfVariables(env: Environment): string[] {
  const asking = (name: string): string[] => (isYes(env[name]) ? [name] : env[`${name}_FILE`] ? [`${name}_FILE`] : []);
  // The scripts restore this snapshot before the start. So an empty member lacks it even under the scripts.
  const snapshot = asking("ETCD_START_FROM_SNAPSHOT").map(
    (name) =>
      `${name} asks for the data of a snapshot, which a member does not restore by itself: first run \`quorate restore FILE\` ` +
      "with this member's --data-dir, --name and cluster flags, or remove the variable",
  );
  if (isRunByBitnami(env)) return snapshot;
  const recovery = asking("ETCD_DISASTER_RECOVERY").map(
    (name) =>
      `${name} is ignored, because ${WHY}: restore the newest snapshot with \`quorate restore FILE\`, or remove the variable`,
  );
  return [...snapshot, ...recovery];
}

/** Returns a reason if other machines can reach the client port without TLS, and a variable may have been meant to prevent that. */
export function unusedClientUrls(flags: FlagReader, ignored: readonly Ignored[]): string[] {
  const flag = "listen-client-urls";
  const isOpen = (url: string): boolean => url.includes("://") && !isSecureUrl(url) && !isLocal(url);
  if (!flags.urls(flag).some(isOpen)) return [];
  return ignored
    .filter((setting) => flagMeantBy(setting) === flag && !setting.value.split(",").some(isOpen))
    .map((setting) => useInstead(setting, flag));
}

/** Returns a reason if the container has the file that Bitnami's image reads by itself, and the member has read no file. */
export function unreadConfigFile(container: Container, given: Settings): string[] {
  const isFromFile = [...given.values()].some(({ source }) => source !== undefined && !/^ETCD_\w+$/.test(source));
  if (isFromFile || container.hasFile(CONFIG_FILE) === false) return [];
  return [`${CONFIG_FILE} is ignored, because ${WHY} by itself: name it in ETCD_CONFIG_FILE, or remove it`];
}
