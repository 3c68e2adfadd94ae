/** The images of these tests. Their names keep a node from asking a public registry for them. */
export const REPOSITORY = "localhost/quorate-test";
/** Has Node, etcd and /writers.cjs. Its command sleeps. */
export const TOOLS_IMAGE = "localhost/quorate-test-tools:1";
