import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";

export function HealthPage() {
  return <Await loaded={useCall("health.endpoints", {})}>{(endpoints) => <p>{endpoints.join(", ")}</p>}</Await>;
}
