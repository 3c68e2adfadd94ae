import { createHmac, generateKeyPairSync, type KeyPairKeyObjectResult } from "node:crypto";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { createTokenSigner, type TokenSigner } from "../../src/platform/token-signer.ts";
import { SIGN_METHODS } from "../../src/server/config/auth-token.ts";

const TTL_MS = 60_000;
const CLAIMS = { username: "ann", revision: 7 };

interface Keys {
  readonly privateKey: Buffer | undefined;
  readonly publicKey: Buffer | undefined;
}

/** Creates keys in the formats that openssl writes. */
function createKeys(method: string): Keys {
  if (method.startsWith("HS"))
    return { privateKey: Buffer.from("a secret that is long enough\n"), publicKey: undefined };
  const { privateKey, publicKey } = createPair(method);
  return {
    privateKey: Buffer.from(privateKey.export({ type: "pkcs8", format: "pem" })),
    publicKey: Buffer.from(publicKey.export({ type: "spki", format: "pem" })),
  };
}

function createPair(method: string): KeyPairKeyObjectResult {
  const namedCurve = { ES256: "prime256v1", ES384: "secp384r1", ES512: "secp521r1" }[method];
  if (namedCurve !== undefined) return generateKeyPairSync("ec", { namedCurve });
  return method === "EdDSA" ? generateKeyPairSync("ed25519") : generateKeyPairSync("rsa", { modulusLength: 2048 });
}

/** RSA keys are slow to generate, so the methods that use them share a pair. */
function keysForAll(): Map<string, Keys> {
  const rsa = createKeys("RS256");
  return new Map(SIGN_METHODS.map((method) => [method, /^[RP]S/.test(method) ? rsa : createKeys(method)]));
}

const keysByMethod = keysForAll();
const foreignKeys = keysForAll();

function signerOf(method: string, keys: Partial<Keys> = {}): TokenSigner {
  const all = { ...(keysByMethod.get(method) as Keys), ...keys };
  return createTokenSigner({ method, ttlMs: TTL_MS, ...all });
}

function sign({ sign }: TokenSigner): string {
  if (sign === undefined) throw new Error("has only a public key");
  return sign(CLAIMS);
}

const encode = (part: object): string => Buffer.from(JSON.stringify(part)).toString("base64url");

/** A token that is signed correctly, whatever is in it. */
function forge(header: object, claims: object, secret: Buffer): string {
  const content = `${encode(header)}.${encode(claims)}`;
  return `${content}.${createHmac("sha256", secret).update(content).digest("base64url")}`;
}

beforeEach(() => void vi.useFakeTimers({ now: 1_700_000_000_000, toFake: ["Date"] }));
afterEach(() => void vi.useRealTimers());

describe("A-6: signed tokens", () => {
  test.each(SIGN_METHODS)("%s: are verified by members with the same keys, until they expire", (method) => {
    const token = sign(signerOf(method));
    const [header, claims] = token.split(".", 2).map((part) => JSON.parse(Buffer.from(part, "base64url").toString()));
    expect(header).toMatchObject({ alg: method, typ: "JWT" });
    expect(claims).toEqual({ ...CLAIMS, exp: 1_700_000_060 });
    const other = signerOf(method);
    expect(other.verify(token)).toMatchObject(CLAIMS);
    vi.setSystemTime(1_700_000_059_000);
    expect(other.verify(token)).toMatchObject(CLAIMS);
    vi.setSystemTime(1_700_000_061_000);
    // The first member has it in its cache, the other one has not.
    expect(other.verify(token)).toBeUndefined();
    expect(signerOf(method).verify(token)).toBeUndefined();
  });

  test.each(SIGN_METHODS)("%s: other keys, other algorithms and changed tokens are refused", (method) => {
    const signer = signerOf(method);
    const token = sign(signer);
    const others = SIGN_METHODS.filter((other) => other !== method);
    for (const other of others) expect(signer.verify(sign(signerOf(other)))).toBeUndefined();
    const stranger = method.startsWith("HS") ? { privateKey: Buffer.from("another secret") } : foreignKeys.get(method);
    expect(signer.verify(sign(signerOf(method, stranger)))).toBeUndefined();
    const [header = "", , signature = ""] = token.split(".");
    const claims = encode({ username: "root", revision: 7, exp: 1_700_000_060 });
    expect(signer.verify(`${header}.${claims}.${signature}`)).toBeUndefined();
    expect(signer.verify(`${encode({ alg: "none", typ: "JWT" })}.${claims}.`)).toBeUndefined();
    for (const malformed of ["", ".", "..", "abc", "abcdefgh.7", `x${token}`, token.slice(0, -4)]) {
      expect(signer.verify(malformed)).toBeUndefined();
    }
  });

  test("the public key is no secret: a token that is signed with it as one is refused", () => {
    const publicKey = keysByMethod.get("RS256")?.publicKey as Buffer;
    const claims = { ...CLAIMS, exp: 1_700_000_060 };
    expect(signerOf("RS256").verify(forge({ alg: "HS256", typ: "JWT" }, claims, publicKey))).toBeUndefined();
  });

  test.each([
    [{ username: "ann" }],
    [{ revision: 7 }],
    [{ username: 1, revision: 7 }],
    [{ username: "ann", revision: "7" }],
    [{ username: "ann", revision: 7.5 }],
  ])("with the claims %j: refused", (claims) => {
    const secret = keysByMethod.get("HS256")?.privateKey as Buffer;
    const header = { alg: "HS256", typ: "JWT" };
    const valid = forge(header, { ...CLAIMS, exp: 1_700_000_060 }, secret);
    expect(signerOf("HS256").verify(valid)).toMatchObject(CLAIMS);
    expect(signerOf("HS256").verify(forge(header, { ...claims, exp: 1_700_000_060 }, secret))).toBeUndefined();
  });
});

describe("keys", () => {
  test("a member with only the public key verifies and does not sign", () => {
    const verifier = signerOf("ES256", { privateKey: undefined });
    expect(verifier.sign).toBeUndefined();
    expect(verifier.verify(sign(signerOf("ES256")))).toMatchObject(CLAIMS);
  });

  test("the private key is enough", () => {
    const signer = signerOf("PS384", { publicKey: undefined });
    expect(signer.verify(sign(signer))).toMatchObject(CLAIMS);
  });

  test("a PEM file is a valid secret", () => {
    const privateKey = keysByMethod.get("RS256")?.publicKey;
    const signer = signerOf("HS256", { privateKey });
    expect(signer.verify(sign(signer))).toMatchObject(CLAIMS);
  });

  test("missing, invalid and different keys are refused", () => {
    const none = { privateKey: undefined, publicKey: undefined };
    expect(() => signerOf("HS512", none)).toThrow("the HS methods need priv-key");
    expect(() => signerOf("HS512", { privateKey: Buffer.alloc(0) })).toThrow("the HS methods need priv-key");
    expect(() => signerOf("RS256", none)).toThrow("priv-key or pub-key is needed");
    expect(() => signerOf("RS256", { privateKey: Buffer.from("no key") })).toThrow();
    expect(() => signerOf("ES256", { publicKey: createKeys("ES256").publicKey })).toThrow("do not belong together");
  });

  test.each([
    ["RS256", "ES256"],
    ["RS256", "EdDSA"],
    ["ES256", "ES384"],
    ["ES512", "ES256"],
    ["EdDSA", "PS256"],
  ])("%s with a key for %s is refused at the start", (method, other) => {
    const keys = keysByMethod.get(other) as Keys;
    expect(() => signerOf(method, keys)).toThrow();
    expect(() => signerOf(method, { ...keys, privateKey: undefined })).toThrow();
  });
});
