// Sends a request to each port in its argument, and keeps trying until the test ends it.
import { connect } from "quorate/client";

const { ca, ports } = JSON.parse(process.argv[2]);
const read = (port) => connect({ endpoints: `https://127.0.0.1:${port}`, tls: { ca }, timeoutMs: 180_000 }).get("k");
await Promise.allSettled(ports.map(read));
