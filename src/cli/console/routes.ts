/** All that the page may ask. A route has the name `subject.route`. */
import { healthRoutes } from "./health.ts";
import { keyRoutes } from "./keys/routes.ts";

export const routes = {
  health: healthRoutes,

  keys: keyRoutes,

  // values

  // cluster

  // live

  // permissions
};
