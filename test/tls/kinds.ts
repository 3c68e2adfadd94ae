import { generateKeyPairSync, X509Certificate } from "node:crypto";
import type { Certificate } from "../support/certificates.ts";
import {
  authority,
  type Crafted,
  craft,
  type Draft,
  der,
  extension,
  mapsPolicy,
  needsPolicy,
  notFor,
  onlyFor,
  places,
  policies,
  sequence,
  usage,
  uses,
} from "../support/crafted.ts";

/** The roles in which a certificate is accepted. "client" has no check of names, and "peer" checks the source address. */
export type Roles = "all" | "none" | "server" | "client" | "client peer";

/** A certificate with the chain that is shown with it. `name` says what is special about it. */
export interface Kind extends Certificate {
  readonly accepted: Roles;
  /** The host at which it is dialled as a server. */
  readonly host: string;
}

/** Names for 127.0.0.1. The first is also the result of the reverse lookup. */
export const HOSTS = ["one.lan", "one.two.lan", "lan", "localhost"];

const LOCAL = places("127.0.0.1");
const ANY = uses("any");
const CA = [authority(), usage("keyCertSign")];
const EXPIRED = [-3, -1] as const;
const UNKNOWN = extension("2a0304", der(0x05), true);

const rsa = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey;
export const shortRsa = generateKeyPairSync("rsa", { modulusLength: 1024 }).privateKey;
const edwards = generateKeyPairSync("ed25519").privateKey;
const trusted: Crafted[] = [];

function trust(certificate: Crafted): Crafted {
  trusted.push(certificate);
  return certificate;
}

export const root = trust(craft({ extensions: CA }));
const rsaRoot = trust(craft({ extensions: CA, key: rsa }));
const stranger = craft({ extensions: CA });

export function shown(name: string, chain: readonly Crafted[]): Certificate {
  const key = (chain[0] as Crafted).key.export({ type: "pkcs8", format: "pem" }).toString();
  return { name, key, cert: chain.map(({ cert }) => cert).join("") };
}

function kind(name: string, accepted: Roles, chain: readonly Crafted[], host = "127.0.0.1"): Kind {
  return { ...shown(name, chain), accepted, host };
}

const leaf = (...extensions: Buffer[]): Crafted[] => [craft({ extensions }, root)];

const keyId = (id: number): Buffer => extension("551d0e", der(0x04, [id]));
const signedBy = (id: number): Buffer => extension("551d23", sequence(der(0x80, [id])));

/** The intermediate has the name of the root, whose key identifier must be 1. */
function selfIssued(top: Crafted, use: Buffer): Crafted[] {
  const middle = craft({ name: top.name, extensions: [...CA, keyId(2), signedBy(1)] }, top);
  return [craft({ extensions: [LOCAL, use, signedBy(2)] }, middle), middle];
}

/**
 * Each kind of chain comes twice. OpenSSL may accept the first. It always refuses the second, whose extended key
 * usage is anyExtendedKeyUsage, so that the product has to find every other fault by itself.
 */
function chains(suffix: string, use: Buffer): Kind[] {
  const end = (issuer: Pick<Crafted, "name" | "key"> | undefined, changes: Partial<Draft> = {}): Crafted =>
    craft({ extensions: [LOCAL, use], ...changes }, issuer);
  /** The intermediate authorities are listed from the top. */
  const via = (top: Crafted, ...drafts: Partial<Draft>[]): Crafted[] => {
    const chain: Crafted[] = [];
    for (const draft of drafts) chain.unshift(craft({ extensions: CA, ...draft }, chain[0] ?? top));
    return [end(chain[0]), ...chain];
  };
  const limited = (limit: Buffer, ...names: string[]): Crafted[] => {
    const middle = craft({ extensions: [...CA, limit] }, root);
    return [end(middle, { extensions: [places("127.0.0.1", ...names), use] }), middle];
  };
  const ownRoot = (draft: Partial<Draft>): Crafted => trust(craft({ extensions: CA, ...draft }));
  const middle = craft({ extensions: CA }, root);
  const forged = { name: root.name, key: stranger.key };
  const lookalike = craft({ ...forged, extensions: CA });
  const former = ownRoot({ days: EXPIRED });
  /** Each list has the further extensions of one certificate, from the top. */
  const withPolicies = (...lists: Buffer[][]): Crafted[] => {
    const [, ...above] = via(root, ...lists.slice(0, -1).map((list) => ({ extensions: [...CA, ...list] })));
    return [end(above[0], { extensions: [LOCAL, use, ...(lists.at(-1) ?? [])] }), ...above];
  };
  const strict = [needsPolicy(0), policies(1)];
  const again = (ca: Crafted, issuer: Crafted, changes: Partial<Draft> = {}): Crafted =>
    craft({ ...ca, extensions: CA, ...changes }, issuer);
  const [old, next] = [craft({ extensions: CA }), craft({ extensions: CA })];
  for (const each of [again(old, next), again(next, old), old, next]) trust(each);
  const lower = craft({ extensions: CA }, middle);
  const last = ownRoot({ extensions: [authority(0), keyId(1)] });
  const renewed = craft({ extensions: CA }, root);
  trust(again(renewed, root, { days: EXPIRED }));
  const namesake = ownRoot({});
  const replaced = craft({ extensions: CA });
  ownRoot(replaced);
  const serial = der(0x82, Buffer.from(new X509Certificate(replaced.cert).serialNumber, "hex"));
  const bySerial = end(replaced, { extensions: [LOCAL, use, extension("551d23", sequence(serial))] });
  const rows: [string, Roles, Crafted[]][] = [
    ["signed by the root", "all", [end(root)]],
    ["shown with the root", "all", [end(root), root]],
    ["expired", "none", [end(root, { days: EXPIRED })]],
    ["not yet valid", "none", [end(root, { days: [1, 3] })]],
    ["RSA", "all", [end(rsaRoot, { key: rsa })]],
    ["RSA-PSS", "all", [end(rsaRoot, { signature: "pss" })]],
    ["Ed25519", "all", [end(ownRoot({ key: edwards }), { key: edwards })]],
    ["SHA-1 with ECDSA", "none", [end(root, { signature: "sha1" })]],
    ["SHA-1 with RSA", "none", [end(rsaRoot, { signature: "sha1" })]],
    ["an unknown critical extension", "none", [end(root, { extensions: [LOCAL, use, UNKNOWN] })]],
    ["the name of its authority", "all", [end(root, { name: root.name })]],
    ["self-signed", "none", [end(undefined)]],
    ["self-signed and trusted", "all", [trust(end(undefined))]],
    ["an unknown root", "none", [end(stranger)]],
    ["an unknown root that is shown", "none", [end(stranger), stranger]],
    ["an unknown root, shown with the trusted one", "none", [end(stranger), stranger, root]],
    ["a forged signature", "none", [end(forged)]],
    ["a root with the name of the trusted one", "none", [end(lookalike), lookalike]],
    ["an expired root", "none", [end(former)]],
    ["a renewed root", "all", [end(ownRoot(ownRoot({ days: EXPIRED })))]],
    ["a root with SHA-1", "all", [end(ownRoot({ signature: "sha1" }))]],
    ["a root of version 1", "all", [end(ownRoot({ extensions: [] }))]],
    ["a trusted certificate that is no authority", "none", [end(ownRoot({ extensions: [LOCAL] }))]],
    ["a root that allows no intermediate", "none", via(ownRoot({ extensions: [authority(0)] }), {})],
    ["an intermediate", "all", via(root, {})],
    ["two intermediates", "all", via(root, { extensions: [authority(1)] }, { extensions: [authority(0)] })],
    ["a missing intermediate", "none", [end(middle)]],
    ["a trusted intermediate", "all", [end(trust(craft({ extensions: CA }, stranger)))]],
    ["a forged signature of an intermediate", "none", [end({ ...middle, key: stranger.key }), middle]],
    ["a forged intermediate", "none", via({ ...root, ...forged }, {})],
    ["an expired intermediate", "none", via(root, { days: EXPIRED })],
    ["an intermediate with SHA-1", "none", via(root, { signature: "sha1" })],
    ["an intermediate that is no authority", "none", via(root, { extensions: [LOCAL] })],
    ["an intermediate of version 1", "none", via(root, { extensions: [] })],
    [
      "an intermediate without keyCertSign",
      "none",
      via(root, { extensions: [authority(), usage("digitalSignature")] }),
    ],
    ["an intermediate with an unknown critical extension", "none", via(root, { extensions: [...CA, UNKNOWN] })],
    ["an intermediate for servers", "server", via(root, { extensions: [...CA, uses("server")] })],
    ["an intermediate for any use", "all", via(root, { extensions: [...CA, ANY] })],
    ["too many intermediates", "none", via(root, { extensions: [authority(0)] }, {})],
    ["a permitted name", "all", limited(onlyFor("lan", "127.0.0.0/255.0.0.0"), "one.lan")],
    ["a name that is not permitted", "none", limited(onlyFor("lan"), "one.plan")],
    ["an address that is not permitted", "none", limited(onlyFor("10.0.0.0/255.0.0.0"))],
    ["an excluded name", "none", limited(notFor("two.lan"), "one.TWO.lan")],
    ["a name beside an excluded one", "all", limited(notFor("two.lan", "10.0.0.0/255.0.0.0"), "one.lan")],
    ["an excluded address", "none", limited(notFor("127.0.0.0/255.0.0.0"))],
    [
      "a name that the root does not permit",
      "none",
      [end(ownRoot({ extensions: [...CA, onlyFor("10.0.0.0/255.0.0.0")] }))],
    ],
    ["a wildcard that covers an excluded name", "none", limited(notFor("one.two.lan"), "*.two.lan")],
    [
      "a common name that is not permitted",
      "all",
      [end(ownRoot({ extensions: [...CA, onlyFor("lan")] }), { name: "a.test" })],
    ],
    ["a mail address that is not permitted", "none", limited(onlyFor("a@one.lan"), "b@one.lan")],
    ["a root without basic constraints", "none", [end(ownRoot({ extensions: [usage("keyCertSign")] }))]],
    ["SHA-224", "none", [end(root, { signature: "sha224" })]],
    ["RSA-1024", "all", [end(root, { key: shortRsa })]],
    ["a root with RSA-1024", "all", [end(ownRoot({ key: shortRsa }))]],
    ["a self-issued CA below path length 0", "none", selfIssued(last, use)],
    ["a self-issued CA", "all", selfIssued(ownRoot({ extensions: [...CA, keyId(1)] }), use)],
    ["a required policy", "all", withPolicies(strict, [policies(1)])],
    ["no required policy", "none", withPolicies(strict, [])],
    ["another than the required policy", "none", withPolicies(strict, [policies(2)])],
    ["a policy that is required from here", "none", withPolicies([needsPolicy(1)], [])],
    ["a policy that is required further down", "all", withPolicies([needsPolicy(2)], [])],
    ["anyPolicy", "all", withPolicies(strict, [policies(0)])],
    ["a forbidden anyPolicy", "none", withPolicies([...strict, extension("551d36", der(0x02, [0]))], [policies(0)])],
    ["a mapped policy", "all", withPolicies([...strict, mapsPolicy(1, 2)], [policies(2)])],
    [
      "a forbidden mapping",
      "none",
      withPolicies([needsPolicy(0, true), policies(1)], [policies(1), mapsPolicy(1, 2)], [policies(2)]),
    ],
    ["the serial number of a root before its renewal", "all", [bySerial]],
    ["shown with the root before its renewal", "all", [bySerial, replaced]],
    ["an excluded common name", "all", [end(ownRoot({ extensions: [...CA, notFor("test")] }), { name: "a.test" })]],
    ["the untrusted variant of an intermediate first", "all", [end(middle), again(middle, stranger), middle]],
    ["cross-signed roots", "all", [end(old)]],
    ["an intermediate of cross-signed roots", "all", via(next, {})],
    ["unknown cross-signed CAs", "none", [end(middle), again(middle, stranger), again(stranger, middle)]],
    ["intermediates in the wrong order", "all", [end(lower), middle, stranger, lower]],
    [
      "an expired intermediate before its successor",
      "all",
      [end(middle), again(middle, root, { days: EXPIRED }), middle],
    ],
    ["an intermediate that is trusted only in its expired form", "all", [end(renewed), renewed]],
    ["the first of two roots with one name", "all", [end(namesake)]],
    ["the second of two roots with one name", "all", [end(ownRoot({ name: namesake.name }))]],
  ];
  return rows.map(([name, accepted, chain]) => kind(`${name}${suffix}`, accepted, chain));
}

export const KINDS: readonly Kind[] = [
  kind("no key usages", "all", leaf(LOCAL)),
  kind("digitalSignature", "all", leaf(LOCAL, usage("digitalSignature"))),
  kind("only keyEncipherment", "all", leaf(LOCAL, usage("keyEncipherment"))),
  kind("only keyEncipherment, RSA", "all", [craft({ extensions: [LOCAL, usage("keyEncipherment")], key: rsa }, root)]),
  kind("only keyAgreement", "all", leaf(LOCAL, usage("keyAgreement"))),
  kind("the key usage of an authority", "all", leaf(LOCAL, ...CA)),
  kind("only serverAuth", "server", leaf(LOCAL, uses("server"))),
  kind("only clientAuth", "client peer", leaf(LOCAL, uses("client"))),
  kind("only codeSigning", "none", leaf(LOCAL, uses("code"))),
  kind("version 1", "client peer", leaf()),
  kind("another address", "client", leaf(places("127.0.0.2"))),
  kind("a host name", "all", leaf(places("localhost")), "localhost"),
  kind("a host name in capitals", "all", leaf(places("127.0.0.1", "LocalHost")), "localhost"),
  kind("a host name, dialled by address", "client peer", leaf(places("localhost"))),
  kind("an address, dialled by name", "client peer", leaf(LOCAL), "localhost"),
  kind(
    "the host as common name",
    "client peer",
    [craft({ name: "localhost", extensions: [LOCAL] }, root)],
    "localhost",
  ),
  kind("*.lan", "all", leaf(places("*.lan")), "one.lan"),
  kind("*.lan for two labels", "client peer", leaf(places("*.lan")), "one.two.lan"),
  kind("*.lan for no label", "client peer", leaf(places("*.lan")), "lan"),
  kind("*.two.lan", "all", leaf(places("127.0.0.1", "*.two.lan")), "one.two.lan"),
  kind("*.other.lan", "client", leaf(places("*.other.lan")), "one.lan"),
  kind("o*.two.lan", "client peer", leaf(places("127.0.0.1", "o*.two.lan")), "one.two.lan"),
  kind("*.*.lan", "client peer", leaf(places("127.0.0.1", "*.*.lan")), "one.two.lan"),
  kind("*", "client peer", leaf(places("127.0.0.1", "*")), "lan"),
  ...chains("", uses("server", "client")),
  ...chains(", any use", ANY),
];

/** The content of the CA file. */
export const TRUSTED = trusted.map(({ cert }) => cert).join("");
