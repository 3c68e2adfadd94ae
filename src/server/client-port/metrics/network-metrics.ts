import { hexId } from "../../../api/ids.ts";
import type { PeerMeasurements } from "../../member/measurements.ts";
import type { Server } from "../../member/server.ts";
import type { MetricPage, Sample } from "./metric-page.ts";

/** Connections to other members. */
export function addPeerMetrics(page: MetricPage, server: Server): void {
  const traffic = (label: "To" | "From") => () =>
    server.measure().peers.map((peer) => ({ labels: { [label]: hexId(peer.id) }, value: peer.traffic }));
  page.fields("counter", traffic("To"), {
    sentBytes: ["etcd_network_peer_sent_bytes_total", "Bytes sent to another member."],
    sentFailures: ["etcd_network_peer_sent_failures_total", "Failures to send to another member."],
  });
  page.fields("counter", traffic("From"), {
    receivedBytes: ["etcd_network_peer_received_bytes_total", "Bytes received from another member."],
    receivedFailures: [
      "etcd_network_peer_received_failures_total",
      "Connections from which another member's messages could not be read on.",
    ],
  });
  page.fields("histogram", traffic("To"), {
    roundTrips: ["etcd_network_peer_round_trip_time_seconds", "Times until another member has answered a probe."],
  });
  addReachability(page, server);
}

function addReachability(page: MetricPage, server: Server): void {
  const Local = hexId(server.memberId);
  const each = (read: (peer: PeerMeasurements) => number) => (): Sample[] =>
    server.measure().peers.map((peer) => ({ labels: { Local, Remote: hexId(peer.id) }, value: read(peer) }));
  page.gauge(
    "etcd_network_known_peers",
    "1 for each member, including this one, and 0 for each removed member.",
    () => {
      const { cluster } = server.state;
      const sample = (id: bigint, value: number): Sample => ({ labels: { Local, Remote: hexId(id) }, value });
      return [...cluster.members().map(({ id }) => sample(id, 1)), ...cluster.removed().map((id) => sample(id, 0))];
    },
  );
  page.gauge(
    "etcd_network_active_peers",
    "1 if the other member is reachable, otherwise 0.",
    each(({ isActive }) => (isActive ? 1 : 0)),
  );
  page.gauge(
    "quorate_peer_lost_timestamp_seconds",
    "When the other member became unreachable; 0 while it is reachable, and if it has never been.",
    each(({ traffic }) => traffic.lostAt / 1_000),
  );
  page.counter(
    "etcd_network_disconnected_peers_total",
    "How often the other member became unreachable.",
    each(({ traffic }) => traffic.disconnections),
  );
}
