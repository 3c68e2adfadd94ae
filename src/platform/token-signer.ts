import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { type Algorithm, createSigner, createVerifier } from "fast-jwt";

export interface TokenClaims {
  readonly username: string;
  readonly revision: number;
}

/** Signs and verifies the tokens of `--auth-token=jwt`. */
export interface TokenSigner {
  /** Undefined if the member has only the public key. */
  readonly sign: ((claims: TokenClaims) => string) | undefined;
  /** Returns undefined if the signature is wrong, the token has expired, or it has other content. */
  verify(token: string): TokenClaims | undefined;
}

export interface SignerOptions {
  readonly method: string;
  readonly ttlMs: number;
  /** PEM, or the secret itself for the HS methods. */
  readonly privateKey: Buffer | undefined;
  readonly publicKey: Buffer | undefined;
}

/** Tokens whose verification is remembered, because the verification of a signature takes longer than a put. */
const REMEMBERED_TOKENS = 10_000;

/** Throws an Error that says what is wrong with the keys. */
export function createTokenSigner({ method, ttlMs, privateKey, publicKey }: SignerOptions): TokenSigner {
  const algorithm = method as Algorithm;
  const keys = method.startsWith("HS") ? secretKey(privateKey) : keyPair(privateKey, publicKey);
  const verify = createVerifier({ key: keys.verifying, algorithms: [algorithm], cache: REMEMBERED_TOKENS });
  const sign =
    keys.signing === undefined
      ? undefined
      : createSigner({ key: keys.signing, algorithm, expiresIn: ttlMs, noTimestamp: true });
  return {
    sign: sign && (({ username, revision }) => sign({ username, revision })),
    verify(token) {
      let claims: unknown;
      try {
        claims = verify(token);
      } catch {
        // The library has no other answer for a token that is malformed, expired or not signed by us.
        return undefined;
      }
      return isClaims(claims) ? claims : undefined;
    },
  };
}

interface Keys {
  readonly signing: Buffer | string | undefined;
  readonly verifying: Buffer | string;
}

function secretKey(secret: Buffer | undefined): Keys {
  if (secret === undefined || secret.length === 0)
    throw new Error("the HS methods need priv-key, a file with the secret");
  return { signing: secret, verifying: secret };
}

function keyPair(privatePem: Buffer | undefined, publicPem: Buffer | undefined): Keys {
  const own = privatePem && createPublicKey(createPrivateKey(privatePem));
  const given = publicPem && createPublicKey(publicPem);
  if (own !== undefined && given !== undefined && pemOf(own) !== pemOf(given)) {
    throw new Error("priv-key and pub-key do not belong together");
  }
  const verifying = given ?? own;
  if (verifying === undefined) throw new Error("priv-key or pub-key is needed");
  return { signing: privatePem, verifying: pemOf(verifying) };
}

function pemOf(key: KeyObject): string {
  return key.export({ type: "spki", format: "pem" }).toString();
}

function isClaims(value: unknown): value is TokenClaims {
  const { username, revision } = (value ?? {}) as Partial<TokenClaims>;
  return typeof username === "string" && Number.isSafeInteger(revision);
}
