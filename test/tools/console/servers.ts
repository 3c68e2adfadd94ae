/** Members of both programs, and their users. */
import { afterAll, beforeAll, describe } from "vitest";
import { Client } from "../../../src/client/client.ts";
import { Connection } from "../../../src/client/connection.ts";
import { Endpoint } from "../../../src/client/endpoint.ts";
import { Endpoints } from "../../../src/client/endpoints.ts";
import { KeyPrefix } from "../../../src/client/key-prefix.ts";
import { Login } from "../../../src/client/login.ts";
import { CommandChannel } from "../../../src/tools/cli/connection/channel/command-channel.ts";
import { type MemberProcess, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";

const PASSWORD = "pw";

/** Runs the tests with Quorate, and again with a real etcd. */
export function describePrograms(name: string, tests: (binary: string) => void): void {
  describe(`${name}, with Quorate`, () => tests(quorate));
  describe(`${name}, with etcd`, () => tests(etcdBinary));
}

/** Gives each user the password "pw" and a role of the same name. */
export async function addUsers({ access }: Client, ...names: readonly string[]): Promise<void> {
  for (const name of names) {
    await access.addUser(name, PASSWORD);
    await access.addRole(name);
    await access.giveRole(name, name);
  }
}

/** Starts one member for the tests of a suite. `connection` and `client` are those of the user root. */
export function oneMember(binary: string, flags: readonly string[] = []) {
  const opened: Connection[] = [];
  function connectAs(name: string, endpoint = site.member.endpoint): Connection {
    const url = `http://${endpoint}`;
    const channel = new CommandChannel(url, { keepaliveMs: 60_000, keepaliveTimeoutMs: 60_000 });
    const login = new Login({ name, password: PASSWORD });
    opened.push(new Connection(new Endpoints([new Endpoint(url, channel)]), login, 30_000));
    return opened.at(-1) as Connection;
  }
  const site = { connectAs } as {
    connectAs: typeof connectAs;
    member: MemberProcess;
    connection: Connection;
    client: Client;
  };
  beforeAll(async () => {
    const cluster = await startCluster(1, ["--bcrypt-cost=4", ...flags], binary);
    site.member = cluster.member(0);
    site.connection = connectAs("root");
    site.client = new Client(site.connection, KeyPrefix.none);
    return () => cluster.destroy();
  });
  afterAll(() => {
    for (const connection of opened) connection.close();
  });
  return site;
}
