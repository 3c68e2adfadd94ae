/**
 * nginx as a balancer. It ends TLS, and passes each call to the next member over a new connection. It has no probes, and its
 * defaults decide when it tries or avoids a member. Only the limits that would end a sound stream are lifted.
 */
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ChaosCluster } from "../cluster.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { BALANCER_HOST, type Balancer } from "./balancer.ts";
import { OWN_CPU_SHARE } from "./cpu-shares.ts";
import { Gateway } from "./gateway.ts";
import { insist } from "./patience.ts";

const serverOf = ({ place }: SupervisedMember): string => `server ${place.host}:${place.clientPort};`;

export class Nginx implements Balancer {
  readonly #cluster: ChaosCluster;
  readonly #members: readonly SupervisedMember[];
  /** nginx balances as soon as this file exists. A reload would close the clients' connections. */
  readonly #balancingFile: string;
  /** The run has a network of its own, so every port is free. */
  #nextPort = 3_000;

  /** `members` is in the order of the roles. */
  constructor(cluster: ChaosCluster, members: readonly SupervisedMember[]) {
    this.#cluster = cluster;
    this.#members = members;
    this.#balancingFile = join(cluster.directory, "data", "balancing");
  }

  async open(home: SupervisedMember): Promise<string> {
    const { directory, trust } = this.#cluster;
    const port = this.#nextPort++;
    const folder = join(directory, "data", `nginx-${port}`);
    mkdirSync(folder);
    writeFileSync(join(folder, "nginx.conf"), this.#settingsOf(home, port));
    const log = join(directory, "nginx.log");
    const [command, ...words] = [...OWN_CPU_SHARE, "nginx", "-p", folder, "-c", "nginx.conf", "-e", log];
    spawn(command, words, { stdio: ["ignore", "inherit", "inherit"] }).on("exit", (code, signal) => {
      throw new Error(`nginx has ended with ${signal ?? `code ${code}`}: see nginx.log`);
    });
    const url = `https://${BALANCER_HOST}:${port}`;
    await insist(() => new Gateway(url, trust).page("/version"));
    return url;
  }

  balance(): void {
    writeFileSync(this.#balancingFile, "");
  }

  #settingsOf(home: SupervisedMember, port: number): string {
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((use) => `${use}_temp_path ${use};`);
    return `
      daemon off;
      master_process off;
      user root;
      pid nginx.pid;
      error_log "${join(this.#cluster.directory, "nginx.log")}" warn;
      events {}
      http {
        access_log off;
        ${temporary.join(" ")}
        upstream home { ${serverOf(home)} }
        upstream members { ${this.#members.map(serverOf).join(" ")} }
        server {
          listen ${BALANCER_HOST}:${port} ssl http2;
          ssl_certificate "${this.#cluster.pemFileOf(home)}";
          ssl_certificate_key "${this.#cluster.pemFileOf(home)}";
          client_max_body_size 0;
          client_body_timeout 1h;
          set $store home;
          if (-f "${this.#balancingFile}") { set $store members; }
          location /etcdserverpb. {
            grpc_pass grpcs://$store;
            grpc_read_timeout 1h;
            grpc_send_timeout 1h;
          }
          location / {
            proxy_pass https://$store;
            proxy_http_version 1.1;
            proxy_buffering off;
            proxy_read_timeout 1h;
          }
        }
      }`;
  }
}
