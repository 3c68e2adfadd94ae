import { isIP } from "node:net";
import { type ChannelOptions, Client } from "@grpc/grpc-js";
import { type Address, parseAddress } from "../platform/network/address.ts";
import type { ChannelSettings } from "./channel.ts";
import { DialingChannel } from "./dialing-channel.ts";
import { proxyFor } from "./proxy.ts";
import { SocketCredentials } from "./socket-credentials.ts";

const SHUFFLED = { loadBalancingConfig: [{ pick_first: { shuffleAddressList: true } }] };

/** Opens a client of another cluster or member. `endpoint` is a client URL, or host:port. */
export function openGrpcClient(endpoint: string, options: ChannelSettings): Client {
  const address = parseAddress(endpoint);
  const credentials = new SocketCredentials(address, options);
  const { target, tunnel } = routeTo(endpoint, address);
  const channelOptions = {
    ...tunnel,
    // The rules of grpc-js differ from those of etcd's client. For example, it uses a proxy for loopback addresses.
    "grpc.enable_http_proxy": 0,
    // A record in the DNS could otherwise make grpc-js repeat writes.
    "grpc.service_config_disable_resolution": 1,
    "grpc.primary_user_agent": "quorate",
    "grpc.max_receive_message_length": -1,
    "grpc.keepalive_time_ms": options.keepaliveMs,
    "grpc.keepalive_timeout_ms": options.keepaliveTimeoutMs,
    ...(options.reconnectMs !== undefined && {
      "grpc.initial_reconnect_backoff_ms": Math.min(100, options.reconnectMs),
      "grpc.max_reconnect_backoff_ms": options.reconnectMs,
      // A member can return with another IP address. The default is 30 seconds.
      "grpc.dns_min_time_between_resolutions_ms": options.reconnectMs,
    }),
    ...(options.shufflesAddresses && { "grpc.service_config": JSON.stringify(SHUFFLED) }),
  };
  // In the built library, the two classes come from different instances of grpc-js (scripts/build/grpc-js.cjs).
  const channelOverride = new DialingChannel(target, credentials, channelOptions, options);
  return new Client(target, credentials, { channelOverride });
}

/** The name that is looked up to reach the endpoint, which can be that of a proxy. Undefined if there is none. */
export function hostNameOf(endpoint: string): string | undefined {
  const { target } = routeTo(endpoint, parseAddress(endpoint));
  const [, host] = /^(?:dns:)?([^:/[]+):\d+$/.exec(target) ?? [];
  return host === undefined || isIP(host) !== 0 ? undefined : host;
}

/** Returns where grpc-js connects to, and for a proxy the options with which it opens a tunnel to the endpoint. */
function routeTo(endpoint: string, address: Address | undefined): { target: string; tunnel: ChannelOptions } {
  const target = address === undefined ? endpoint : targetOf(address);
  const place = address ?? parseAddress(`http://${endpoint}`);
  const proxy = place?.kind === "tcp" ? proxyFor(place, process.env) : undefined;
  if (proxy === undefined) return { target, tunnel: {} };
  const tunnel = {
    "grpc.default_authority": target,
    "grpc.http_connect_target": `dns:${target}`,
    ...(proxy.credentials !== undefined && { "grpc.http_connect_creds": proxy.credentials }),
  };
  return { target: `dns:${proxy.address}`, tunnel };
}

/** Returns the address in gRPC's notation. */
function targetOf(address: Address): string {
  if (address.kind === "unix") return `unix:${address.path}`;
  return `${address.host.includes(":") ? `[${address.host}]` : address.host}:${address.port}`;
}
