/**
 * Requests to the JSON gateway, in the order in which they are sent to a new cluster of one member. `$token`, `$member` and
 * `$self` stand for values of earlier responses.
 */
export interface GatewayRequest {
  readonly path: string;
  readonly body: string;
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** For responses that do not end by themselves: how many lines to read. */
  readonly lines?: number;
}

const b64 = (text: string): string => Buffer.from(text).toString("base64");
const [foo, bar, fop] = [b64("foo"), b64("bar"), b64("fop")];
const LEASE = "7587869999999999999";

const to = (path: string, body: unknown = {}, more: Omit<GatewayRequest, "path" | "body"> = {}): GatewayRequest => ({
  path: `/v3/${path}`,
  body: typeof body === "string" ? body : JSON.stringify(body),
  ...more,
});

const keys: readonly GatewayRequest[] = [
  to("kv/put", { key: foo, value: bar }),
  to("kv/put", { key: foo, value: bar, prev_kv: true }),
  to("kv/put", { key: foo, value: bar, lease: "5" }),
  to("kv/range", { key: foo, rangeEnd: fop, limit: "5", sort_order: "DESCEND" }),
  to("kv/range", { key: foo, countOnly: true }),
  to("kv/range", { key: foo, revision: 100 }),
  to("kv/txn", {
    compare: [{ key: foo, target: "VERSION", version: "2" }],
    success: [{ requestPut: { key: foo, value: bar } }, { request_range: { key: foo, serializable: true } }],
    failure: [{ request_delete_range: { key: foo } }],
  }),
  to("kv/txn", { compare: [{ key: foo, target: "VALUE", result: "NOT_EQUAL", value: bar }], failure: [] }),
  to("kv/deleterange", { key: b64("nothing") }),
  to("kv/deleterange", { key: foo, prevKv: true }),
  to("kv/compaction", { revision: "100" }),
  to("kv/compaction", { revision: "3", physical: true }),
  to("kv/range", { key: foo, revision: "2" }),
  to("watch", { create_request: { key: foo, start_revision: "4" } }, { lines: 2 }),
  to("watch", '{"create_request":{"key":"YQ==","watch_id":7}}\n{"create_request":{"key":"YQ==","watch_id":"7"}}', {
    lines: 2,
  }),
  to("watch", `{"createRequest":{"key":"${foo}","startRevision":1}}`, { lines: 2 }),
];

const leases: readonly GatewayRequest[] = [
  to("lease/grant", `{"TTL":100,"ID":${LEASE}}`),
  to("lease/grant", `{"TTL":100,"ID":"${LEASE}"}`),
  to("lease/grant", { TTL: "9000000001" }),
  to("lease/timetolive", { ID: LEASE, keys: true }),
  to("kv/lease/timetolive", { ID: "1" }),
  to("lease/leases"),
  to("kv/lease/leases"),
  to("lease/keepalive", `{"ID":"${LEASE}"}{"ID":1}`),
  to("lock/lock", { name: b64("lock"), lease: LEASE }),
  to("lock/unlock", { key: b64("lock/694d8257011f1fff") }),
  to("lock/unlock"),
  to("election/leader", { name: b64("seat") }),
  to("election/campaign", { name: b64("seat"), lease: LEASE, value: bar }),
  to("election/campaign", { name: b64("seat"), lease: LEASE, value: foo }),
  to("election/leader", { name: b64("seat") }),
  to("election/observe", { name: b64("seat") }, { lines: 1 }),
  to("election/observe", { name: 5 }),
  to("election/proclaim", { value: bar }),
  to("election/resign"),
  to("lease/revoke", { ID: LEASE }),
  to("kv/lease/revoke", { ID: LEASE }),
];

const members: readonly GatewayRequest[] = [
  to("cluster/member/list"),
  to("cluster/member/add", { peerURLs: ["nowhere"] }),
  to("cluster/member/add", { peerURLs: ["http://127.0.0.1:1"], isLearner: true }),
  to("cluster/member/update", { ID: "$member", peerURLs: ["http://127.0.0.1:2"] }),
  to("cluster/member/promote", { ID: "$member" }),
  to("cluster/member/remove", { ID: "$member" }),
  to("cluster/member/remove", { ID: "$member" }),
  to("maintenance/alarm", { action: "ACTIVATE", memberID: "$self", alarm: "NOSPACE" }),
  to("kv/put", { key: foo, value: bar }),
  to("maintenance/alarm", { action: "DEACTIVATE", memberID: "$self", alarm: 1 }),
  to("maintenance/alarm"),
  to("maintenance/status"),
  to("maintenance/defragment"),
  to("maintenance/hash"),
  to("maintenance/hashkv"),
  to("maintenance/snapshot", {}, { lines: 1 }),
  to("maintenance/transfer-leadership", { targetID: "5" }),
  to("maintenance/downgrade", { action: "VALIDATE", version: "nonsense" }),
];

const token = { headers: { authorization: "$token" } };
const users: readonly GatewayRequest[] = [
  to("auth/status"),
  to("auth/enable"),
  to("auth/authenticate", { name: "root", password: "secret" }),
  to("auth/user/add", { name: "root", password: "secret" }),
  to("auth/user/add", { name: "ann", password: "secret" }),
  to("auth/user/add", { name: "ann", password: "secret" }),
  to("auth/user/changepw", { name: "ann", password: "other" }),
  to("auth/role/add", { name: "root" }),
  to("auth/role/add", { name: "reader" }),
  to("auth/role/grant", { name: "reader", perm: { permType: "READ", key: foo, range_end: fop } }),
  to("auth/role/get", { role: "reader" }),
  to("auth/role/get", { role: "none" }),
  to("auth/role/list"),
  to("auth/user/grant", { user: "root", role: "root" }),
  to("auth/user/grant", { user: "ann", role: "reader" }),
  to("auth/user/get", { name: "ann" }),
  to("auth/user/list"),
  to("auth/enable"),
  to("kv/range", { key: foo }),
  to("kv/range", { key: foo }, { headers: { authorization: "nonsense" } }),
  to("auth/authenticate", { name: "ann", password: "secret" }),
  to("auth/authenticate", { name: "ann", password: "other" }),
  to("kv/range", { key: foo }, token),
  to("kv/put", { key: foo, value: bar }, token),
  to("watch", { create_request: { key: bar } }, { ...token, lines: 1 }),
  to("lease/leases", {}, token),
  to("auth/authenticate", { name: "root", password: "secret" }),
  to("auth/user/revoke", { name: "ann", role: "reader" }, token),
  to("auth/role/revoke", { role: "reader", key: foo, range_end: fop }, token),
  to("auth/role/delete", { role: "reader" }, token),
  to("auth/user/delete", { name: "ann" }, token),
  to("auth/disable", {}, token),
];

const paths: readonly GatewayRequest[] = [
  { path: "/v3beta/kv/range", body: JSON.stringify({ key: foo }) },
  { path: "/v3/kv/%72ange?pretty=true", body: JSON.stringify({ key: foo }) },
  ...["/v3/nothing", "/v3/", "/v3/kv/range/", "/v3alpha/kv/range", "/v3beta/v3beta/kv/range"].map((path) => ({
    path,
    body: "{}",
  })),
  ...["//v3/kv/range", "/v3//kv/range?a=b", "/v3/kv/%2e/range"].flatMap((path) => [
    { path, body: "{}" },
    { path, body: "", method: "GET" },
  ]),
  ...["GET", "PUT", "DELETE", "HEAD"].map((method) => to("kv/range", "", { method })),
  to("kv/range", { key: foo }, { headers: { "grpc-timeout": "soon" } }),
  to(
    "kv/range",
    { key: foo },
    { headers: { "content-type": "text/plain", accept: "text/html", "accept-encoding": "gzip" } },
  ),
];

/** Bodies that are unusual or wrong. */
const ranges: readonly string[] = [
  ...["", " ", "[]", "nonsense", "{", "null", "5", '"x"', "{} trailing", "{}{}", "\ufeff{}", "\x1f\x8b\x08"],
  ...[
    '{"key":"Zm9v",}',
    '{"key" "Zm9v"}',
    "{'key':1}",
    '{"a":"\x01"}',
    '{"a":nul}',
    '{\n "key": 5}',
    '{"\\u006bey":"Zm9v"}',
  ],
  ...['{"KEY":"Zm9v"}', '{"unknown":{"a":[1,2,{"b":"c"}]},"key":"Zm9v"}', '{"key":"YQ==","key":"Yg=="}'],
  ...[
    '"YQ"',
    '"YQ="',
    '"Y Q=="',
    '"_-8="',
    '"_-8"',
    '"+/8"',
    '"+_8="',
    '"YR=="',
    '"Y\\nQ=="',
    '"YQ==\\n\\n\\n\\n"',
  ].map((key) => `{"key":${key}}`),
  ...["5", "null", '["YQ=="]', "{}", "true", '"!"'].map((key) => `{"key":${key}}`),
  ...["1.5", '"1.5"', "1e2", '"1e2"', "1.0", '" 1"', '""', "-0", "01", '"01"', '"+1"', "-1", "true", "[]", "{}"].map(
    (limit) => `{"key":"Zm9v","limit":${limit}}`,
  ),
  ...["9223372036854775807", "9223372036854775808", '"9223372036854775808"', "99999999999999999999999"].map(
    (limit) => `{"key":"Zm9v","limit":${limit}}`,
  ),
  ...['"DESCEND"', '"descend"', '"NOPE"', "2", '"2"', "2.0", "true"].map(
    (order) => `{"key":"Zm9v","sort_order":${order}}`,
  ),
  ...['"true"', "1", "true"].map((value) => `{"key":"Zm9v","serializable":${value}}`),
];

const transactions: readonly string[] = [
  '{"compare":5}',
  '{"compare":[5]}',
  '{"compare":{}}',
  '{"compare":null,"success":[]}',
  '{"success":[null]}',
  '{"success":[{}]}',
  '{"success":[{"request_put":null}]}',
  '{"success":[{"requestPut":{"key":"YQ=="},"requestRange":{}}]}',
  '{"compare":[{"result":"EQUAL","target":"LEASE","lease":"0","version":"1"}]}',
];

/** As APISIX sends them, whose numbers come from Lua: directories of base64 keys, and a watch of one from a revision. */
const [routes, routesEnd] = [b64("/apisix/routes/"), b64("/apisix/routes0")];
const apisix: readonly GatewayRequest[] = [
  to("kv/txn", {
    compare: [{ target: "CREATE", key: routes, createRevision: 0 }],
    success: [{ requestPut: { key: routes, value: b64('"init_dir"') } }],
  }),
  to("kv/txn", {
    compare: [{ target: "CREATE", key: routes, createRevision: 0 }],
    failure: [{ requestPut: { key: routes, value: b64('{"uri":"/é"}') } }],
  }),
  to("kv/range", { key: routes, range_end: routesEnd, sort_target: 3, keys_only: true }),
  to("watch", `{"create_request":{"key":"${routes}","range_end":"${routesEnd}","start_revision":2e0,"prev_kv":true}}`, {
    lines: 2,
  }),
  to("kv/deleterange", { key: routes, range_end: routesEnd, prev_kv: true }),
];

/** Larger than a request in gRPC may be: 2,097,152 bytes. */
const large = "A".repeat(2_800_000);
const sizes: readonly GatewayRequest[] = [
  to("kv/put", { key: foo, value: large }),
  to("kv/put", { key: foo, value: large.slice(0, 2_100_000) }),
  to("kv/put", `{"key":5,"value":"${large}"}`),
  to("kv/range", { key: foo, unknown: large }),
  to("watch", { create_request: { key: large } }),
  to("watch", `{"create_request":{"key":"${foo}"}}{"create_request":{"key":"${large}"}}`),
  to("election/observe", { name: large }),
];

export const gatewayRequests: readonly GatewayRequest[] = [
  ...apisix,
  ...keys,
  ...sizes,
  ...leases,
  ...members,
  ...paths,
  ...ranges.map((body) => to("kv/range", body)),
  ...transactions.map((body) => to("kv/txn", body)),
  ...users,
];
