/** This release as a ReleasedProgram (../program.ts). */
import { parseConfig } from "released:src/config/config.ts";
import { openLife } from "released:src/member/life.ts";
import { Observer } from "released:src/platform/metrics/observer.ts";
import { clientServices } from "released:src/services/client-services.ts";
import { PackedRows } from "released:storage/packed-rows.ts";
import { networkOf } from "./peer-errors.mjs";

// The simulator gives this release the store of the current version, whose classes are those of another bundle.
Object.defineProperty(PackedRows, Symbol.hasInstance, { value: (rows) => !Array.isArray(rows) });

let limits;

export function setLimits(current) {
  limits = current;
}

export const program = {
  configOf(words) {
    const parsed = parseConfig(words, {}, () => "");
    if (parsed.kind !== "run") throw new Error("a configuration that does not run");
    return { ...parsed.config, limits: { ...parsed.config.limits, ...limits } };
  },

  openLife: (config, host, ...rest) =>
    openLife(config, { ...host, ...networkOf(host), observer: new Observer() }, ...rest),

  clientServices,
};
