import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { expect, test, vi } from "vitest";
import { commonNameOf } from "../../../../src/client-port/certificate-name.ts";
import { ClientAccount } from "../../../../src/client-port/rpc/http2/client-account.ts";
import { DEFAULT_HTTP2_LIMITS } from "../../../../src/client-port/rpc/http2/limits.ts";
import type { ServerContext } from "../../../../src/client-port/rpc/http2/server-context.ts";

test("a client keeps the name of its certificate after its socket has closed", () => {
  const socket = Object.assign(new TLSSocket(new Socket()), { authorized: true });
  const certificate = vi.spyOn(socket, "getPeerCertificate").mockReturnValue({ subject: { CN: "ann" } } as never);
  const client = new ClientAccount(
    socket,
    { limits: DEFAULT_HTTP2_LIMITS, unread: { open: vi.fn() } } as unknown as ServerContext,
    vi.fn(),
  );
  certificate.mockRestore();
  socket.destroy();
  expect([client.certificateName, commonNameOf(socket)]).toEqual(["ann", undefined]);
});
