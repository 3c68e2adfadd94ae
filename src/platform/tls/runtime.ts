/** Bun and Deno, in which the client also runs, have Node's TLS functions on top of BoringSSL and rustls. */
export const HAS_OPENSSL = process.versions.bun === undefined && process.versions.deno === undefined;
