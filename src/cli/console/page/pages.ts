/** The pages, in the order of the navigation. The frame shows the title as the heading. */
import type { FunctionComponent } from "preact";
import { HealthPage } from "./health/health-page.tsx";
import { KeysPage } from "./keys/keys-page.tsx";

export const pages: readonly { readonly name: string; readonly title: string; readonly Page: FunctionComponent }[] = [
  { name: "health", title: "Health", Page: HealthPage },

  { name: "keys", title: "Keys", Page: KeysPage },

  // live

  // cluster

  // permissions
];
