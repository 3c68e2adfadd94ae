import { request as requestHttp } from "node:http";
import { text } from "node:stream/consumers";
import { parseAddress, placeOf } from "../../platform/address.ts";
import { connectSecurely } from "../../platform/tls/secure-connection.ts";
import type { Session } from "./session.ts";

const TIMEOUT_MS = 5_000;

/** Returns the values of a member's metrics at /metrics. Those that differ only in their labels are added up. */
export async function metricsOf(session: Session, address: string): Promise<ReadonlyMap<string, number>> {
  const { url, access } = await session.reach(address);
  const place = parseAddress(url);
  if (place === undefined) throw new Error(`${address} is not an address`);
  const options = {
    ...(place.kind === "unix" ? { socketPath: place.path } : { host: place.host, port: place.port }),
    path: "/metrics",
    timeout: TIMEOUT_MS,
  };
  const { verifiesServer } = access;
  const context = place.isSecure ? await access.secureContext() : undefined;
  const body = await new Promise<string>((resolve, reject) => {
    const createConnection =
      context &&
      (() => connectSecurely({ ...placeOf(place), timeout: TIMEOUT_MS }, place, context, { verifiesServer }));
    const request = requestHttp({ ...options, ...(createConnection && { createConnection }) });
    request.on("response", (response) => text(response).then(resolve, reject));
    request.on("timeout", () => request.destroy(new Error(`${address} did not send its metrics in time`)));
    request.on("error", reject);
    request.end();
  });
  const values = new Map<string, number>();
  for (const [, name = "", value] of body.matchAll(/^([a-z_0-9]+)(?:\{.*\})? (\S+)$/gm)) {
    values.set(name, (values.get(name) ?? 0) + Number(value));
  }
  return values;
}
