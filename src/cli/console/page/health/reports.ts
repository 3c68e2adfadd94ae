import { createContext } from "preact";
import type { HealthReport } from "../../health.ts";
import type { Loaded } from "../hooks.ts";

/** The frame follows the health of the cluster, on every page. */
export const Reports = createContext<Loaded<HealthReport>>({
  value: undefined,
  error: undefined,
  reload: () => undefined,
});
