"""redfish.py FOLDER: the power control of Redfish for the machines of the lab. The system of a node is /NODE."""

import json
import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

FOLDER = Path(sys.argv[1])


class Systems(BaseHTTPRequestHandler):
    """Reports and switches power."""

    def do_GET(self) -> None:
        state = "On" if (FOLDER / f"{self.path[1:]}.init").exists() else "Off"
        body = json.dumps({"PowerState": state, "Actions": {"#ComputerSystem.Reset": {"target": self.path}}}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        reset = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["ResetType"]
        state = {"On": "on", "ForceOff": "off"}[reset]
        (FOLDER / "power").write_text(f"{self.path[1:]} {state}\n")
        self.do_GET()


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(FOLDER / "redfish.pem", FOLDER / "redfish.key")
server = ThreadingHTTPServer(("10.0.0.254", 443), Systems)
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
