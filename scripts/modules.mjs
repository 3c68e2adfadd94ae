/** The modules that programs import, by the names of their files in entries/ and dist/library/. */
export const library = {
  member: "src/library/member",
  testing: "src/library/test-cluster",
  client: "src/connect/exports",
  "message-pack": "src/connect/message-pack",
  testcontainers: "src/library/container",
};

/** The programs that a member runs in threads. */
export const helpers = {
  "password-thread": "src/member/auth/password-thread",
  "load-thread": "storage/store/load-thread",
};

/**
 * The bundles contain these packages, so that users do not install them. Each depends on a package that has an install
 * script and that Quorate does not need.
 */
export const INLINED = ["@grpc/grpc-js", "msgpackr"];

/** Those dependencies. grpc-js loads the first only for services that Quorate does not use. The second is optional. */
export const LEFT_OUT = ["@grpc/proto-loader", "msgpackr-extract"];
