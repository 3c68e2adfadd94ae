/** The version in package.json. A test compares them. */
export const QUORATE_VERSION = "0.9.0";

/** The bundler defines this. scripts/build/stamp.mjs finds the commit. */
declare const BUILT_FROM: string | undefined;

/** The commit of this build, such as "1a2b3c4" or "1a2b3c4-dirty". */
export const QUORATE_COMMIT: string = typeof BUILT_FROM === "undefined" ? "none" : BUILT_FROM;

/** Both in one word. Semantic versioning ignores what follows the plus sign. */
export const QUORATE_BUILD = QUORATE_COMMIT === "none" ? QUORATE_VERSION : `${QUORATE_VERSION}+${QUORATE_COMMIT}`;

/** Continues a sentence that begins with a member. Its data opens, but it must not run beside members of this release. */
export const TOO_OLD =
  "runs a release of Quorate that is too old: a rolling upgrade skips no release, so upgrade that member first";

/** The release of etcd that members of a new cluster report. */
export const ETCD_API_VERSION = "3.6.14";
