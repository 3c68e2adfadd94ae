/** This release as a ReleasedProgram (../program.ts). */
import { parseConfig } from "released:src/config/config.ts";
import { openLife } from "released:src/member/life.ts";
import { Observer } from "released:src/platform/observer.ts";
import { clientServices } from "released:src/services/client-services.ts";
import { networkOf } from "./peer-errors.mjs";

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

  openLife(config, host, events) {
    const serveClients = async (member, stopping) => {
      const ports = await host.attachPorts(member, stopping);
      ports.ready();
      return ports;
    };
    const openBackend = async (...args) => withFormerMethods(await host.openBackend(...args));
    return openLife(
      config,
      { ...host, openBackend, ...networkOf(host), observer: new Observer(), serveClients },
      events,
    );
  },

  clientServices,
};

/** It runs on the current store, and calls `defragment` by its former name. */
function withFormerMethods(backend) {
  return Object.assign(backend, { compact: backend.defragment });
}
