/** All that the page may ask. A route has the name `subject.route`. */
import { healthRoutes } from "./health.ts";

export const routes = {
  health: healthRoutes,

  // keys

  // values

  // cluster

  // live

  // permissions
};
