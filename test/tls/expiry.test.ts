import { join } from "node:path";
import { expect, test } from "vitest";
import { createAuthority } from "../support/certificates.ts";
import { quorate, startAll } from "../support/cluster.ts";
import { patient, run } from "../support/etcdctl.ts";
import { metricsOf } from "../support/metrics.ts";
import { freePorts } from "../support/ports.ts";
import { Certificates, createSecureCluster } from "../support/secure-cluster.ts";
import { until } from "../support/until.ts";

test("a member warns of a certificate that ends soon, and its metric follows a renewal", async () => {
  const certificates = new Certificates();
  const { authority, files } = certificates;
  files.write("member", authority.issue("member", "both", 3));
  // Neither an ended certificate that is not in use nor a later one counts.
  const others = [-1, 900].map((days) => createAuthority("other").issue("unused", "both", days).cert);
  files.text("ca.crt", [authority.cert, ...others].join(""));
  const endpoint = `127.0.0.1:${await freePorts(1)}`;
  const cluster = await createSecureCluster(certificates, [quorate], [`--listen-metrics-urls=http://${endpoint}`]);
  const daysLeft = async () => {
    const series = (await metricsOf({ endpoint })).get("quorate_certificate_expiry_timestamp_seconds") ?? [];
    return Object.fromEntries(
      series.map(({ labels, value }) => [labels["flag"], Math.round((value - Date.now() / 1_000) / 86_400)]),
    );
  };
  try {
    await startAll(cluster);
    const lines = cluster.member(0).log.split("\n");
    expect(JSON.parse(lines.find((line) => line.includes('"flag":"peer-cert-file"')) ?? "{}")).toMatchObject({
      level: "warn",
      msg: "a certificate expires within 14 days",
      path: join(files.directory, "member.crt"),
    });
    const authorities = { "trusted-ca-file": 30, "peer-trusted-ca-file": 30 };
    expect(await daysLeft()).toEqual({ "cert-file": 3, "peer-cert-file": 3, ...authorities });
    files.write("member", authority.issue("member", "both", 400));
    expect(await daysLeft()).toEqual({ "cert-file": 400, "peer-cert-file": 400, ...authorities });
  } finally {
    await cluster.destroy();
    files.remove();
  }
});

test("a member tells when the certificate of a client ends, and logs its name", async () => {
  const certificates = new Certificates();
  const { cert, key } = certificates.files.write("app", certificates.authority.issue("app", "clientAuth", [-90, 5]));
  const endpoint = `127.0.0.1:${await freePorts(1)}`;
  const cluster = await createSecureCluster(certificates, [quorate], [`--listen-metrics-urls=http://${endpoint}`]);
  try {
    await startAll(cluster);
    const member = cluster.member(0);
    const tls = [`--cacert=${certificates.path("ca.crt")}`, `--cert=${cert}`, `--key=${key}`];
    const read = await run(quorate, ["get", "key", `--endpoints=https://${member.endpoint}`, ...tls, ...patient]);
    expect(read).toMatchObject({ code: 0 });
    const [series] = (await metricsOf({ endpoint })).get("quorate_certificate_client_expiry_timestamp_seconds") ?? [];
    expect(Math.round(((series?.value ?? 0) - Date.now() / 1_000) / 86_400)).toBe(5);
    await until("the member warns", () => /a client's certificate expires.*"common-name":"app"/.test(member.log));
  } finally {
    await cluster.destroy();
    certificates.files.remove();
  }
});
