import { HealthCheckResponse, HealthCheckResponseServingStatus } from "../../../proto/generated/health.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { ApiError, Code } from "../../api/errors.ts";
import { type AnyHandler, IGNORE_REQUESTS, stream, unary } from "../../api/rpc.ts";

/** The name that stands for the whole server. No other service has a status (G-11). */
const WHOLE_SERVER = "";

/** grpc.health.v1. A member that responds is serving. Whether it has a leader is reported by the HTTP path /health. */
export function healthService(): AnyHandler[] {
  return [
    unary(rpcs.HealthCheck, async ({ service }) => {
      if (service !== WHOLE_SERVER) throw new ApiError(Code.NotFound, "unknown service");
      return HealthCheckResponse.create({ status: HealthCheckResponseServingStatus.SERVING });
    }),

    // The status never changes, so the stream sends it once and stays open.
    stream(rpcs.HealthWatch, (responses) => ({
      ...IGNORE_REQUESTS,
      request({ service }) {
        const { SERVING, SERVICE_UNKNOWN } = HealthCheckResponseServingStatus;
        responses.send(HealthCheckResponse.create({ status: service === WHOLE_SERVER ? SERVING : SERVICE_UNKNOWN }));
      },
    })),
  ];
}
