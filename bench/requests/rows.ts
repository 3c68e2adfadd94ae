/** The rows of the benchmark. Their table is go/requests/table.go, except for the rows of the library in library.ts. */
import { rpcs } from "../../proto/generated/services.ts";
import { gatewayRoutes } from "../../src/server/client-port/json/gateway-routes.ts";
import { UsageError } from "../../test/support/harness.ts";
import type { Running } from "../peers/stores.ts";

const PLAIN = { seconds: 1, warmUpSeconds: 2 };

/** Each setting has new clusters, which `fill` of go/requests/data.go prepares. */
export const SETTINGS = {
  default: PLAIN,
  large: PLAIN,
  login: PLAIN,
  production: { seconds: 3, warmUpSeconds: 5 },
};
export type Setting = keyof typeof SETTINGS;

export interface Summary {
  readonly count: number;
  readonly seconds: number;
  readonly p99Ms: number;
}

/** The prepared callers of one row at one store. They are idle between their turns. */
export interface Callers {
  /** Rejects if a request fails or a response is wrong. */
  turn(seconds: number): Promise<Summary>;
  end(): Promise<void>;
}

export interface Row {
  /** Begins with `via` and a slash. */
  readonly name: string;
  readonly via: string;
  readonly setting: Setting;
  readonly callers: number;
  /** The methods of the API that the row measures, separated by spaces. */
  readonly methods: string;
  /** Describes one operation. */
  readonly about: string;
  open(store: Running): Promise<Callers>;
}

/** The methods that have no row, by reason. */
const UNMEASURED = {
  "they change the members": ["MemberAdd", "MemberRemove", "MemberUpdate", "MemberPromote"],
  "they end all sessions of a cluster": ["AuthEnable", "AuthDisable"],
  "it changes the version of a cluster": ["Downgrade"],
};

export const UNMEASURED_TEXT = Object.entries(UNMEASURED)
  .map(([reason, methods]) => `${methods.join(", ")} (${reason})`)
  .join("; ");

/** Returns the methods of etcd's API that have neither a row nor a reason, such as "json Put". */
export function missingMethods(rows: readonly Pick<Row, "via" | "methods">[]): string[] {
  const excused = Object.values(UNMEASURED).flat();
  const jsonPaths = [...gatewayRoutes.values()];
  const measured = rows.flatMap(({ via, methods }) => methods.split(" ").map((method) => `${via} ${method}`));
  return Object.values(rpcs)
    .filter(({ service, method }) => /^(etcdserverpb|v3)/.test(service) && !excused.includes(method))
    .flatMap(({ method, path }) => [`grpc ${method}`, ...(jsonPaths.includes(path) ? [`json ${method}`] : [])])
    .filter((wanted) => !measured.includes(wanted));
}

/** A pattern is a name, in which `*` stands for any text. Without patterns, all rows are chosen. */
export function chosenRows(rows: readonly Row[], patterns: readonly string[]): Row[] {
  const chosen = patterns.flatMap((pattern) => {
    const expression = new RegExp(`^${pattern.replaceAll(/[^\w*]/g, "\\$&").replaceAll("*", ".*")}$`);
    const found = rows.filter(({ name }) => expression.test(name));
    if (found.length === 0) throw new UsageError(`"${pattern}" matches no row. --list shows the rows`);
    return found;
  });
  return rows.filter((row) => patterns.length === 0 || chosen.includes(row));
}
