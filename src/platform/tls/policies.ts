import { type DerReader, INTEGER, idIn, limitIn, SEQUENCE } from "./der-reader.ts";

const POLICIES = "551d20";
const MAPPINGS = "551d21";
const CONSTRAINTS = "551d24";
const INHIBIT_ANY = "551d36";
export const POLICY_EXTENSIONS = [POLICIES, MAPPINGS, CONSTRAINTS, INHIBIT_ANY];

const ANY_POLICY = "551d2000";
const REQUIRE_EXPLICIT = 0x80;
const INHIBIT_MAPPING = 0x81;

/** What a certificate says about policies. Each number counts the certificates below it that are exempt from a rule. */
export interface Policies {
  readonly ids: readonly string[];
  readonly mappings: readonly { readonly from: string; readonly to: string }[];
  readonly requireExplicit: number;
  readonly inhibitMapping: number;
  readonly inhibitAny: number;
}

export function policiesIn(extensions: ReadonlyMap<string, DerReader>): Policies {
  const entries = (id: string): DerReader[] => {
    const found: DerReader[] = [];
    for (const list = extensions.get(id)?.enter(SEQUENCE); list?.isAtEnd === false; ) found.push(list.enter(SEQUENCE));
    return found;
  };
  const constraints = extensions.get(CONSTRAINTS)?.enter(SEQUENCE);
  return {
    ids: entries(POLICIES).map(idIn),
    mappings: entries(MAPPINGS).map((pair) => ({ from: idIn(pair), to: idIn(pair) })),
    requireExplicit: limitIn(constraints, REQUIRE_EXPLICIT),
    inhibitMapping: limitIn(constraints, INHIBIT_MAPPING),
    inhibitAny: limitIn(extensions.get(INHIBIT_ANY), INTEGER),
  };
}

/**
 * Returns false if a CA requires a policy, and none holds for the whole chain (RFC 5280, section 6.1). `chain` begins
 * below the trusted CA. Any policy is good enough, so the last level of the RFC's tree is all that needs to be kept.
 */
export function meetsPolicies(chain: readonly { policies: Policies; issuer: Buffer; subject: Buffer }[]): boolean {
  let valid = new Set([ANY_POLICY]);
  let [untilRequired, untilNoMapping, untilNoAny] = [Infinity, Infinity, Infinity];
  for (const [depth, { policies, issuer, subject }] of chain.entries()) {
    const isLast = depth === chain.length - 1;
    const step = isLast || !issuer.equals(subject) ? 1 : 0;
    const holds = (id: string): boolean => id !== ANY_POLICY && (valid.has(id) || valid.has(ANY_POLICY));
    const inherits = policies.ids.includes(ANY_POLICY) && (untilNoAny > 0 || step === 0);
    valid = new Set([...policies.ids.filter(holds), ...(inherits ? valid : [])]);
    if (!isLast) {
      if (policies.mappings.some(({ from, to }) => from === ANY_POLICY || to === ANY_POLICY)) return false;
      const mapped = untilNoMapping > 0 ? policies.mappings.filter(({ from }) => holds(from)) : [];
      for (const { from } of policies.mappings) valid.delete(from);
      for (const { to } of mapped) valid.add(to);
    }
    untilRequired = Math.min(untilRequired - step, policies.requireExplicit);
    untilNoMapping = Math.min(untilNoMapping - step, policies.inhibitMapping);
    untilNoAny = Math.min(untilNoAny - step, policies.inhibitAny);
  }
  return untilRequired > 0 || valid.size > 0;
}
