/** All that the page may ask. A route has the name `subject.route`. */
import { clientRoutes } from "./clients.ts";
import { clusterRoutes } from "./cluster/routes.ts";
import { healthRoutes } from "./health.ts";
import { keyRoutes } from "./keys/routes.ts";
import { liveRoutes } from "./live/routes.ts";
import { permissionRoutes } from "./permissions/routes.ts";
import { valueRoutes } from "./values/routes.ts";

export const routes = {
  health: healthRoutes,
  keys: keyRoutes,
  values: valueRoutes,
  cluster: clusterRoutes,
  clients: clientRoutes,
  live: liveRoutes,
  permissions: permissionRoutes,
};
