import { type KeyObject, X509Certificate } from "node:crypto";
import { BIT_STRING, BOOLEAN, DerReader, INTEGER, idIn, limitIn, OCTET_STRING, SEQUENCE } from "./der-reader.ts";
import { constraintsIn, type NameConstraints, type Names, namesIn } from "./name-constraints.ts";
import { POLICY_EXTENSIONS, type Policies, policiesIn } from "./policies.ts";

/** The fields of a certificate that decide whether a chain is valid (RFC 5280, section 4). */
export interface ChainLink {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
  readonly encodedKey: Buffer;
  readonly issuer: Buffer;
  readonly subject: Buffer;
  /** False for SHA-224, SHA-1, MD5 and unknown algorithms. */
  readonly hasStrongSignature: boolean;
  /** The identifiers of its extended key usages, in hexadecimal DER. Undefined allows all. */
  readonly uses: readonly string[] | undefined;
  /** Version 1 has no extensions, so it cannot say whether it is an authority. */
  readonly isVersion1: boolean;
  readonly maySignCertificates: boolean;
  /** The number of authorities that may be below it. */
  readonly maxPathLength: number;
  readonly names: Names;
  readonly nameConstraints: NameConstraints | undefined;
  readonly policies: Policies;
  /** It has a type of name constraints or a critical extension that is not evaluated here. */
  readonly hasOtherConstraints: boolean;
}

const VERSION = 0xa0;
const EXTENSIONS = 0xa3;
const PSS_HASH = 0xa0;
const KEY_CERT_SIGN = 0x04;

const KEY_USAGE = "551d0f";
const ALTERNATIVE_NAMES = "551d11";
const BASIC_CONSTRAINTS = "551d13";
const NAME_CONSTRAINTS = "551d1e";
const EXTENDED_KEY_USAGE = "551d25";
const MAY_BE_CRITICAL = [
  KEY_USAGE,
  ALTERNATIVE_NAMES,
  BASIC_CONSTRAINTS,
  NAME_CONSTRAINTS,
  ...POLICY_EXTENSIONS,
  EXTENDED_KEY_USAGE,
];

/** RSA and ECDSA with SHA-256, SHA-384 or SHA-512, and Ed25519. */
const STRONG_SIGNATURE = /^(2a864886f70d01010[bcd]|2a8648ce3d04030[234]|2b6570)$/;
const RSA_PSS = "2a864886f70d01010a";
/** SHA-256, SHA-384 and SHA-512. */
const STRONG_HASH = /^60864801650304020[123]$/;

/** Returns undefined if the certificate is damaged or cannot be evaluated. It then cannot be a part of a chain. */
export function linkOf(certificate: X509Certificate | string | Buffer): ChainLink | undefined {
  try {
    return read(certificate instanceof X509Certificate ? certificate : new X509Certificate(certificate));
  } catch {
    return undefined;
  }
}

function read(certificate: X509Certificate): ChainLink {
  const body = new DerReader(certificate.raw).enter(SEQUENCE).enter(SEQUENCE);
  const isVersion1 = body.tag !== VERSION;
  if (!isVersion1) body.skip();
  body.skip(INTEGER);
  const hasStrongSignature = isStrong(body.enter(SEQUENCE));
  const issuer = body.bytes(SEQUENCE);
  body.skip(SEQUENCE);
  const subject = body.bytes(SEQUENCE);
  const encodedKey = body.bytes(SEQUENCE);
  while (!body.isAtEnd && body.tag !== EXTENSIONS) body.skip();

  const extensions = new Map<string, DerReader>();
  let hasOtherConstraints = false;
  for (const list = body.isAtEnd ? body : body.enter(EXTENSIONS).enter(SEQUENCE); !list.isAtEnd; ) {
    const extension = list.enter(SEQUENCE);
    const id = idIn(extension);
    if (isVersion1 || extensions.has(id)) throw new Error("it has an extension too many");
    if (flagIn(extension) && !MAY_BE_CRITICAL.includes(id)) hasOtherConstraints = true;
    extensions.set(id, extension.enter(OCTET_STRING));
  }

  const basic = extensions.get(BASIC_CONSTRAINTS)?.enter(SEQUENCE);
  const isAuthority = basic !== undefined && flagIn(basic);
  // The first byte of a bit string is the number of unused bits.
  const usage = extensions.get(KEY_USAGE)?.bytes(BIT_STRING).readUInt8(1) ?? KEY_CERT_SIGN;
  const uses = extensions.get(EXTENDED_KEY_USAGE)?.enter(SEQUENCE);
  const constraints = extensions.get(NAME_CONSTRAINTS)?.enter(SEQUENCE);
  const nameConstraints = constraints && constraintsIn(constraints);
  return {
    certificate,
    key: certificate.publicKey,
    encodedKey,
    issuer,
    subject,
    hasStrongSignature,
    uses: uses && idsIn(uses),
    isVersion1,
    maySignCertificates: isAuthority && (usage & KEY_CERT_SIGN) !== 0,
    maxPathLength: limitIn(basic, INTEGER),
    names: namesIn(extensions.get(ALTERNATIVE_NAMES)?.enter(SEQUENCE)),
    nameConstraints,
    policies: policiesIn(extensions),
    hasOtherConstraints: hasOtherConstraints || nameConstraints?.hasOthers === true,
  };
}

function isStrong(algorithm: DerReader): boolean {
  const id = idIn(algorithm);
  if (id !== RSA_PSS) return STRONG_SIGNATURE.test(id);
  const parameters = algorithm.enter(SEQUENCE);
  return parameters.tag === PSS_HASH && STRONG_HASH.test(idIn(parameters.enter(PSS_HASH).enter(SEQUENCE)));
}

/** Reads a boolean that is left out if it is false. */
function flagIn(reader: DerReader): boolean {
  return reader.tag === BOOLEAN && reader.bytes(BOOLEAN).readUInt8() !== 0;
}

function idsIn(reader: DerReader): string[] {
  const ids: string[] = [];
  while (!reader.isAtEnd) ids.push(idIn(reader));
  return ids;
}
