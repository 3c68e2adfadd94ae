import type { MemberProcess } from "../../support/cluster.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";

export async function ask(port: number, path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: path.startsWith("/v3") ? "POST" : "GET" });
  return `${response.status} ${await response.text()}`;
}

export async function refused(starting: MemberProcess, method: string): Promise<number> {
  return sumOf(await metricsOf(starting), "grpc_server_handled_total", { grpc_method: method });
}
