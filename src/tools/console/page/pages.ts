/** The pages, in the order of the navigation. The frame shows the title as the heading. */

import type { FunctionComponent } from "preact";
import { ClientsPage } from "./clients/clients-page.tsx";
import { ClusterPage } from "./cluster/cluster-page.tsx";
import { HealthPage } from "./health/health-page.tsx";
import { KeysPage } from "./keys/keys-page.tsx";
import { LivePage } from "./live/live-page.tsx";
import { PermissionsPage } from "./permissions/permissions-page.tsx";

export const pages: readonly { readonly name: string; readonly title: string; readonly Page: FunctionComponent }[] = [
  { name: "health", title: "Health", Page: HealthPage },

  { name: "keys", title: "Keys", Page: KeysPage },

  { name: "live", title: "Live", Page: LivePage },

  { name: "clients", title: "Clients", Page: ClientsPage },

  { name: "cluster", title: "Cluster", Page: ClusterPage },

  { name: "permissions", title: "Permissions", Page: PermissionsPage },
];
