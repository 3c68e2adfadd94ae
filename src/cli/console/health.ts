import { route } from "./route.ts";

export const healthRoutes = {
  endpoints: route({}, (cluster) => cluster.session.addresses),
};
