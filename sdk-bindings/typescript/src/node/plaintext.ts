/**
 * Keeps an access key on this machine while there is no TLS.
 *
 * @module
 */

import { createSocket } from "node:dgram";
import dns, { type LookupAddress } from "node:dns";
import { once } from "node:events";
import { BlockList, connect, isIPv6, type LookupFunction, type Socket } from "node:net";
import { keyWithheld } from "../core/failure.js";

const VARIABLE = "QUORATE_ALLOW_PLAINTEXT_KEY";

/** Addresses whose connections go to the loopback interface. The IPv4 ones also match in their IPv6 form. */
const LOOPBACK = new BlockList();
LOOPBACK.addSubnet("127.0.0.0", 8);
LOOPBACK.addAddress("0.0.0.0");
LOOPBACK.addSubnet("::", 127, "ipv6");

/**
 * Whether a client without TLS must connect only to this machine. Only the key of an account needs that. Other keys are
 * worthless on another machine, or meant for a proxy.
 */
export function needsGuard(key: string): boolean {
  return key.startsWith("qk.") && process.env[VARIABLE] !== "1";
}

/** Whether all addresses belong to this machine. `source` returns the address from which it would send to one. */
export async function areLocal(addresses: readonly string[], source = sourceAddress): Promise<boolean> {
  for (const address of addresses) {
    if (LOOPBACK.check(address, familyOf(address))) continue;
    const from = await source(address);
    if (from === undefined || !isSame(from, address)) return false;
  }
  return true;
}

/** Connects to the host of an endpoint, if that is this machine. Only the checked addresses are used. */
export function connectLocally(endpoint: string, host: string, port: number): Socket {
  const lookup: LookupFunction = (_, options, done) => {
    localAddresses(endpoint, host, options.hints ?? 0).then(
      (all) => (options.all ? done(null, all) : done(null, all[0]?.address ?? "", all[0]?.family)),
      (error) => done(error, []),
    );
  };
  // Node would not call `lookup` for a host that is an address.
  return connect({ host: "agent", port, lookup });
}

async function localAddresses(endpoint: string, host: string, hints: number): Promise<LookupAddress[]> {
  const all = await dns.promises.lookup(host, { all: true, hints });
  if (await areLocal(all.map((one) => one.address))) return all;
  throw keyWithheld(
    `the access key is not sent to ${endpoint}, because that is another machine and the connection has no TLS; ` +
      `use TLS, or set ${VARIABLE}=1 if a proxy encrypts the connection`,
  );
}

/** Asks the routing table, and sends no packet. Returns `undefined` if there is no route. */
async function sourceAddress(to: string): Promise<string | undefined> {
  const probe = createSocket(isIPv6(to) ? "udp6" : "udp4");
  try {
    probe.connect(9, to);
    await once(probe, "connect");
    return probe.address().address;
  } catch {
    return undefined;
  } finally {
    probe.close();
  }
}

/** Compares addresses in any notation. */
function isSame(one: string, other: string): boolean {
  const list = new BlockList();
  list.addAddress(one, familyOf(one));
  return list.check(other, familyOf(other));
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv6(address) ? "ipv6" : "ipv4";
}
