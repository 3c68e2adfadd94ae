import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { ShownCertificate } from "../../../src/platform/tls/shown-certificate.ts";
import { type HostLookup, sourceRefusal } from "../../../src/platform/tls/source-check.ts";
import { config } from "../../server/config/parse.ts";
import { createAuthority } from "../../support/certificates.ts";

const { cert } = createAuthority().issue("member", "both", 30, { names: ["*.db.svc"], addresses: [] });
const wildcard = new ShownCertificate(new X509Certificate(cert), []);
const ADDRESSES: Record<string, string[]> = { "a.db.svc": ["10.0.0.1"], "b.web.svc": ["10.0.0.2"] };
/** The lookup of any other name never ends. */
const dns: HostLookup = {
  addressesOf: async (name) => ADDRESSES[name] ?? new Promise(() => undefined),
  namesOf: async (address) => (address === "10.0.0.9" ? ["z.db.svc"] : []),
};

test.each([
  ["10.0.0.1", "--initial-cluster=d=https://down.db.svc:2380,a=https://a.db.svc:2380", true],
  ["10.0.0.9", "--initial-cluster=d=https://down.db.svc:2380", true],
  ["10.0.0.2", "--initial-cluster=a=https://a.db.svc:2380,b=https://b.web.svc:2380", false],
  ["10.0.0.1", "--peer-cert-allowed-hostname=a.db.svc", true],
  ["10.0.0.2", "--peer-cert-allowed-hostname=a.db.svc", false],
  ["10.0.0.1", "--peer-cert-allowed-cn=member", false],
])("a wildcard certificate from %s with %s is accepted: %s", async (source, flag, isAccepted) => {
  expect((await sourceRefusal(wildcard, source, dns, config([flag]).peerTls)) === undefined).toBe(isAccepted);
});
