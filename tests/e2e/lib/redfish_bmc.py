"""A simulated Redfish BMC that switches one machine's power.

usage: redfish_bmc.py ADDRESS PORT DIRECTORY USER:PASSWORD

DIRECTORY has tls.pem, which is read for each connection, and the program chassis, as for ipmi_sim.
Its optional file responses.json maps a path, or "*", to the [STATUS, DOCUMENT, LOCATION] that replace the response.
Its optional file system.json has further properties of the system.
"""
import base64
import json
import socket
import ssl
import subprocess
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

ADDRESS, PORT, DIRECTORY, CREDENTIALS = sys.argv[1:]
SYSTEMS = "/redfish/v1/Systems"
SYSTEM = SYSTEMS + "/1"
RESET = SYSTEM + "/Actions/ComputerSystem.Reset"


def chassis(*words: str) -> str:
    return subprocess.check_output([DIRECTORY + "/chassis", *words], text=True).strip()


def read_optional(name: str) -> Any:
    path = Path(DIRECTORY, name)
    return json.loads(path.read_text() or "{}") if path.exists() else {}


class Handler(BaseHTTPRequestHandler):
    def respond(self, status: int, document: dict[str, Any], location: str = "") -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        if location:
            self.send_header("Location", location)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def is_authorized(self) -> bool:
        return str(self.headers["Authorization"]) == "Basic " + base64.b64encode(CREDENTIALS.encode()).decode()

    def respond_from_file(self) -> bool:
        responses = read_optional("responses.json")
        response = responses.get(self.path, responses.get("*"))
        if response:
            self.respond(*response)
        return bool(response)

    def do_GET(self) -> None:
        if self.respond_from_file():
            return
        path = self.path.rstrip("/")
        if path == "/redfish/v1":
            self.respond(200, {"Systems": {"@odata.id": SYSTEMS}})
        elif not self.is_authorized():
            self.respond(401, {"error": {"code": "Base.1.0.NoValidSession"}})
        elif path == SYSTEMS:
            self.respond(200, {"Members": [{"@odata.id": SYSTEM}]})
        elif path == SYSTEM:
            state = "On" if chassis("get", "power") == "power:1" else "Off"
            self.respond(200, {"PowerState": state, "Actions": {"#ComputerSystem.Reset": {"target": RESET}}}
                         | read_optional("system.json"))
        else:
            self.respond(404, {"error": {"code": "Base.1.0.ResourceMissingAtURI"}})

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.respond_from_file():
            return
        if self.is_authorized() and self.path == RESET:
            chassis("set", "power", "1" if request["ResetType"] == "On" else "0")
            self.respond(200, {})
        else:
            self.respond(401, {"error": {"code": "Base.1.0.NoValidSession"}})


class Server(HTTPServer):
    def server_bind(self) -> None:
        # HTTPServer would look up the address in DNS.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)

    def get_request(self) -> tuple[socket.socket, Any]:
        connection, peer = self.socket.accept()
        connection.settimeout(10)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(DIRECTORY + "/tls.pem")
        return context.wrap_socket(connection, server_side=True), peer


Server((ADDRESS, int(PORT)), Handler).serve_forever()
