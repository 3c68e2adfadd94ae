/** The version in package.json. A test compares them. */
export const QUORATE_VERSION = "0.7.0";

/** The commit of this build, such as "1a2b3c4" or "1a2b3c4-dirty". scripts/build/stamp.mjs writes it into the compiled file. */
export const QUORATE_COMMIT: string = "none";

/** Both in one word. Semantic versioning ignores what follows the plus sign. */
export const QUORATE_BUILD = QUORATE_COMMIT === "none" ? QUORATE_VERSION : `${QUORATE_VERSION}+${QUORATE_COMMIT}`;

/** The release of etcd that members of a new cluster report. */
export const ETCD_API_VERSION = "3.6.14";
