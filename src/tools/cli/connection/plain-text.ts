/** Refuses a command line that asks for TLS, and names an address without it. */
import { isSecureUrl, parseAddress } from "../../../platform/network/address.ts";
import { badArguments } from "../failure.ts";
import { type Flags, variableOf } from "../flags.ts";

/** `prefix` is that of the flags for another cluster. The variables do not count against a typed --endpoints, which has precedence. */
export function refusePlainText(urls: readonly string[], flags: Flags, prefix: "" | "dest-" = ""): void {
  const plain = urls.find((url) => parseAddress(url) !== undefined && !isSecureUrl(url));
  if (plain === undefined) return;
  for (const name of tlsSettingsIn(flags, prefix)) {
    const isTyped = flags.isTyped(name);
    if (!isTyped && flags.isTyped("endpoints")) continue;
    const setting = isTyped ? `--${name}` : variableOf({ name });
    const secure = plain.replace(/^(\w+):/, "$1s:");
    throw badArguments(`${plain} does not use TLS, but ${setting} is for TLS. Use ${secure}, or remove ${setting}`);
  }
}

function tlsSettingsIn(flags: Flags, prefix: string): string[] {
  const given = (...names: string[]) => names.map((name) => prefix + name).filter((name) => flags.isGiven(name));
  return [
    ...given("cacert", "cert", "key"),
    ...given("insecure-transport").filter((name) => !flags.bool(name)),
    ...given("insecure-skip-tls-verify").filter((name) => flags.bool(name)),
  ];
}
