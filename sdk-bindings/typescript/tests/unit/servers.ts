/** Servers that take the place of agents. */

import assert from "node:assert/strict";
import { createServer, type Http2SecureServer, type Http2Server } from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { type DescMessage, isMessage, type MessageShape } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { type Code, ConnectError, type ConnectRouter, type Interceptor } from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";

/** Runs a server during a function, which gets its address. */
export async function serving(
  server: Http2Server | Http2SecureServer | Server,
  work: (endpoint: string) => Promise<void>,
): Promise<void> {
  const connections = new Set<{ destroy(): void }>();
  server.on("connection", (connection) => connections.add(connection));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    await work(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  } finally {
    for (const connection of connections) connection.destroy();
    server.close();
  }
}

/** Records the requests of one type at the client. A request with a short timeout may never reach its server. */
export function recorder<D extends DescMessage>(schema: D): [MessageShape<D>[], Interceptor] {
  const requests: MessageShape<D>[] = [];
  const interceptor: Interceptor = (next) => (request) => {
    if (isMessage(request.message, schema)) requests.push(request.message);
    return next(request);
  };
  return [requests, interceptor];
}

/** An error of a server; with a reason, that of an agent. */
export function error(code: Code, reason?: string, text = "no"): ConnectError {
  const made = new ConnectError(text, code, { "grpc-status": String(code) });
  if (reason) {
    const info = new BinaryWriter().tag(1, WireType.LengthDelimited).string(reason);
    const value = info.tag(2, WireType.LengthDelimited).string("quorate.v1").finish();
    made.details = [{ type: "google.rpc.ErrorInfo", value }];
  }
  return made;
}

/** Waits until a condition holds. */
export async function until(condition: () => boolean): Promise<void> {
  for (const end = Date.now() + 30_000; !condition();) {
    assert(Date.now() < end, `timed out: ${condition}`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}

export function agent(routes: (router: ConnectRouter) => void): Http2Server {
  return createServer(connectNodeAdapter({ routes }));
}
