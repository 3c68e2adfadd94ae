import { parseBool, parseDurationMs, parseInteger, parseUrls } from "./flag-values.ts";
import { type FlagKind, flagOf, flags } from "./flags.ts";
import { valueForLog } from "./secret-values.ts";
import type { Settings } from "./settings.ts";

/** Reads the values of flags. A flag that is not set has its default value. All methods throw ConfigError. */
export class FlagReader {
  readonly #settings: Settings;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  isSet(name: string): boolean {
    return this.#settings.has(name);
  }

  text(name: string): string {
    return this.#settings.get(name)?.value ?? flagOf(name).fallback;
  }

  int(name: string, min: number, max: number): number {
    return parseInteger(flagOf(name), this.text(name), min, max);
  }

  bool(name: string): boolean {
    return parseBool(flagOf(name), this.text(name));
  }

  ms(name: string): number {
    return parseDurationMs(flagOf(name), this.text(name));
  }

  /** The values between commas. */
  list(name: string): readonly string[] {
    return this.text(name)
      .split(",")
      .map((item) => item.trim())
      .filter((item) => item !== "");
  }

  urls(name: string): readonly string[] {
    return parseUrls(name, this.text(name));
  }

  /** The values of all flags, for the log. Passwords are left out. */
  effective(): Readonly<Record<string, unknown>> {
    return Object.fromEntries(flags.map(({ name, kind }) => [name, this.#valueOf(name, kind)]));
  }

  #valueOf(name: string, kind: FlagKind): unknown {
    if (kind === "bool" && this.text(name) !== "") return this.bool(name);
    if (kind === "int") return Number(this.text(name));
    return kind === "urls" ? this.list(name).map((url) => valueForLog(name, url)) : valueForLog(name, this.text(name));
  }
}
