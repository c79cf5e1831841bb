/** Servers that take the place of agents. */

import { createServer, type Http2SecureServer, type Http2Server } from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { type DescMessage, isMessage, type MessageShape } from "@bufbuild/protobuf";
import type { ConnectRouter, Interceptor } from "@connectrpc/connect";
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

export function agent(routes: (router: ConnectRouter) => void): Http2Server {
  return createServer(connectNodeAdapter({ routes }));
}
