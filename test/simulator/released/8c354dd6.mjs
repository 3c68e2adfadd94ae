/** This release as a ReleasedProgram (../program.ts). Its own simulator chooses its limits. */
import { Observer } from "released:src/platform/metrics/observer.ts";
import { PackedRows } from "released:storage/packed-rows.ts";
import { currentProgram } from "released:test/simulator/program.ts";
import { networkOf } from "./network.mjs";

// The simulator gives this release the store of the current version, whose classes are those of another bundle.
Object.defineProperty(PackedRows, Symbol.hasInstance, { value: (rows) => !Array.isArray(rows) });

export const program = {
  ...currentProgram,
  openLife: (config, host, events) =>
    currentProgram.openLife(config, { ...host, ...networkOf(host), observer: new Observer() }, events),
};
