"""client.py FOLDER: writes to PostgreSQL all the time, and prints a line for each write that is confirmed.

A line is: KIND NODE TIMELINE ROW SENT CONFIRMED. The times are seconds since 1970. The kinds are:

    address  through the address that follows the primary
    direct   through the Unix socket of one node, which works while its network is cut
    local    the same, but without waiting for a replica; so it shows each node that would accept a write
"""

import itertools
import os
import socket
import struct
import sys
import threading
import time
from contextlib import closing, suppress

ADDRESS = ("10.0.0.100", 5432)
CONNECT_TIMEOUT = 0.1
REPLY_TIMEOUT = 1.0
PAUSE = 0.05
PROTOCOL_VERSION = 3 << 16
TIMELINE = "left(pg_walfile_name(pg_current_wal_lsn()), 8)"
ROWS = itertools.count()


class Connection:
    """A connection to PostgreSQL without a password. Unlike libpq, it limits the time that a reply may take."""

    def __init__(self, link: socket.socket) -> None:
        self._link = link
        self._replies = link.makefile("rb")

    def log_in(self) -> None:
        """Logs in as postgres."""
        self._exchange(b"", struct.pack("!I", PROTOCOL_VERSION) + b"user\0postgres\0\0")

    def query(self, sql: str) -> str:
        """Runs a statement, and returns its only value after the commit."""
        return self._exchange(b"Q", sql.encode() + b"\0")

    def close(self) -> None:
        """Releases the socket."""
        self._replies.close()

    def _exchange(self, tag: bytes, body: bytes) -> str:
        self._link.sendall(tag + struct.pack("!I", len(body) + 4) + body)
        value = ""
        while True:
            tag, length = struct.unpack("!cI", self._replies.read(5))
            body = self._replies.read(length - 4)
            # A notice may say that the wait for a replica was cancelled.
            if tag in (b"E", b"N"):
                raise ConnectionError(body)
            if tag == b"D":
                value = body[6:].decode()
            if tag == b"Z":
                return value


def write(kind: str, node: str, address: str | tuple[str, int]) -> None:
    """Writes rows over one connection, until that fails."""
    family = socket.AF_UNIX if isinstance(address, str) else socket.AF_INET
    with socket.socket(family) as link, closing(Connection(link)) as database:
        link.settimeout(CONNECT_TIMEOUT)
        link.connect(address)
        link.settimeout(REPLY_TIMEOUT)
        database.log_in()
        if kind == "local":
            database.query("set synchronous_commit = off")
        while database.query("select pg_is_in_recovery()") == "t":
            time.sleep(PAUSE)
        for row in ROWS:
            sent = time.time()
            timeline = database.query(f"insert into rows values ({row}) returning {TIMELINE}")
            os.write(1, f"{kind} {node} {timeline} {row} {sent:.4f} {time.time():.4f}\n".encode())
            time.sleep(PAUSE)


def write_forever(kind: str, node: str, address: str | tuple[str, int]) -> None:
    """Connects again after each failure."""
    while True:
        with suppress(OSError, struct.error):
            write(kind, node, address)
        time.sleep(PAUSE)


if __name__ == "__main__":
    for node, kind in itertools.product(("n1", "n2", "n3"), ("direct", "local")):
        path = f"{sys.argv[1]}/{node}.disk/run/postgresql/.s.PGSQL.5432"
        threading.Thread(target=write_forever, args=(kind, node, path), daemon=True).start()
    write_forever("address", "-", ADDRESS)
