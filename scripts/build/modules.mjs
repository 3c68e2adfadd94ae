/** The modules that programs import, by the names of their files in entries/ and dist/library/. */
export const library = {
  member: "src/embed/member",
  testing: "src/embed/test-cluster",
  client: "src/client/exports",
  "message-pack": "src/client/message-pack",
  testcontainers: "src/embed/container",
};

/** The programs that a member runs in threads. */
export const threads = {
  "password-thread": "src/server/member/auth/password-thread",
  "archive-thread": "src/server/archive/thread/archive-thread",
  "hash-thread": "src/server/replication/snapshots/hash-thread",
};

/** No bundle has these. grpc-js loads the first only for services that Quorate does not use. The others are optional. */
export const LEFT_OUT = ["@grpc/proto-loader", "msgpackr-extract", "bufferutil", "utf-8-validate", "kerberos"];

/**
 * The library has copies of these packages. The first has only ES modules, which Jest cannot load. The second would tie a
 * user's project to a version of TypeScript.
 */
export const COPIED = ["@exodus/bytes", "valibot"];

/** The packages with a native module, which storage/native-module.ts loads. */
export const NATIVE = [
  "classic-level/binding.js",
  "bcrypt",
  "@node-rs/crc32",
  "snappy",
  `@koromix/koffi-linux-${process.arch}`,
];
