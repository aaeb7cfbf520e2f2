"""A substitute for the HTTPS API of an oVirt 4.5 engine, whose hosts are those of a skein-sim.

usage: server.py DIRECTORY WORLD_SOCKET

DIRECTORY contains snapshot.json, settings.json (username, password, pinned, apart), server.pem and server.key.
The server writes its port to DIRECTORY/port, and "METHOD PATH CORRELATION_ID STATUS" lines to DIRECTORY/log.
POST /fault/NAME injects a fault:
  expire   the tokens expire just before the next migration request
  lose     the response to the next migration request is lost
  lock/VM  the next migration request for the VM gets a 409
  stop     the engine stops, and its reverse proxy returns 503
  start    the engine starts without its sessions and running commands
"""
import base64
import json
import re
import secrets
import ssl
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit
from xml.etree import ElementTree

from engine import API, Engine, Fault, Object, id_of, link, listed
from world import World

DIRECTORY = Path(sys.argv[1])
SETTINGS = json.loads((DIRECTORY / "settings.json").read_text())
ENGINE = Engine(json.loads((DIRECTORY / "snapshot.json").read_text()), SETTINGS, World(Path(sys.argv[2])))
TOKENS: set[str] = set()
FAULTS: set[str] = set()


def as_xml(tag: str, value: object) -> ElementTree.Element:
    element = ElementTree.Element(tag)
    if not isinstance(value, dict):
        element.text = str(value)
        return element
    element.attrib = {key: value[key] for key in ("href", "id") if key in value}
    for key in sorted(value.keys() - element.attrib.keys()):
        element.extend(as_xml(key, item) for item in (value[key] if isinstance(value[key], list) else [value[key]]))
    return element


def search(objects: list[Object], query: dict[str, str]) -> list[Object]:
    """Supports one condition, or sorting by name with a page number."""
    text, size = query.get("search", ""), int(query.get("max", len(objects)))
    if page := re.fullmatch(r"sortby name asc page (\d+)", text):
        return sorted(objects, key=lambda each: str(each["name"]))[(int(page[1]) - 1) * size:][:size]
    field, _, wanted = text.partition("=")
    if field == "_event_vm_id":
        return [each for each in objects if each["vm"]["id"] == wanted][:size]
    if field not in ("", "name", "correlation_id"):
        raise Fault(400, f"Cannot search for {text}")
    return [each for each in objects if not field or each.get(field) == wanted][:size]


def issue_token(form: dict[str, str]) -> tuple[int, Object]:
    if form != {"grant_type": "password", "scope": "ovirt-app-api",
                "username": SETTINGS["username"], "password": SETTINGS["password"]}:
        return 400, {"error_code": "access_denied", "error": "Cannot authenticate user: wrong name or password."}
    token = secrets.token_urlsafe(64)
    TOKENS.add(token)
    return 200, {"access_token": token, "scope": "ovirt-app-api", "exp": str(2**63 - 1), "token_type": "bearer"}


def inject(parts: list[str]) -> None:
    match parts:
        case ["lock", name]:
            ENGINE.locked_vms.add(name)
        case ["start"]:
            FAULTS.discard("stop")
        case ["stop"]:
            FAULTS.add("stop")
            TOKENS.clear()
            ENGINE.restart()
        case ["expire" | "lose" as name]:
            FAULTS.add(name)
        case _:
            raise Fault(404)


def get(parts: list[str], query: dict[str, str]) -> tuple[str, Object]:
    """Returns the name of the XML root element, and the content."""
    match parts:
        case []:
            return "api", {"product_info": {"name": "oVirt Engine", "version": {"major": "4", "minor": "5"}}}
        case ["hosts"]:
            return "hosts", listed("host", search([ENGINE.show_host(each) for each in ENGINE.hosts.values()], query))
        case ["vms"]:
            return "vms", listed("vm", search([ENGINE.show_vm(each) for each in ENGINE.vms.values()], query))
        case ["vms", key] if key in ENGINE.vms:
            return "vm", ENGINE.show_vm(ENGINE.vms[key])
        case ["vms", key, "statistics"] if key in ENGINE.vms:
            return "statistics", listed("statistic", ENGINE.show_statistics(ENGINE.vms[key]))
        case ["clusters", key, "affinitygroups"] if key == id_of("Default"):
            return "affinity_groups", listed("affinity_group", ENGINE.show_groups())
        case ["affinitylabels"]:
            return "affinity_labels", {}
        case ["events"]:
            return "events", listed("event", search(ENGINE.events[::-1], query))
    raise Fault(404)


def post(parts: list[str], action: Object, correlation: str) -> Object:
    match parts:
        case ["vms", key, "migrate"] if key in ENGINE.vms:
            if action.get("host", {}).get("id") not in ENGINE.hosts:
                raise Fault(400, "[The host ID is not valid.]")
            ENGINE.migrate(ENGINE.vms[key], ENGINE.hosts[action["host"]["id"]], correlation)
        case ["vms", key, "cancelmigration"] if key in ENGINE.vms:
            ENGINE.cancel_migration(ENGINE.vms[key], correlation)
        case ["hosts", key, "deactivate"] if key in ENGINE.hosts:
            ENGINE.deactivate(ENGINE.hosts[key], action.get("reason", ""))
        case ["hosts", key, "activate"] if key in ENGINE.hosts:
            ENGINE.activate(ENGINE.hosts[key])
        case _:
            raise Fault(404)
    return {"job": link("jobs", str(uuid.uuid4())), "status": "complete", parts[0][:-1]: link(parts[0], parts[1])}


class Handler(BaseHTTPRequestHandler):
    def is_authenticated(self) -> bool:
        scheme, _, value = self.headers.get("Authorization", "").partition(" ")
        basic = base64.b64encode(f"{SETTINGS['username']}:{SETTINGS['password']}".encode()).decode()
        return value in TOKENS if scheme == "Bearer" else (scheme, value) == ("Basic", basic)

    def respond(self, body: str, correlation: str) -> tuple[int, str, Object | None]:
        url = urlsplit(self.path)
        parts = [part for part in url.path.split("/") if part]
        if parts[:1] == ["fault"]:
            inject(parts[1:])
            return 200, "fault", {}
        if "stop" in FAULTS:
            return 503, "", None
        if url.path == "/ovirt-engine/sso/oauth/token" and self.headers["Accept"] == "application/json":
            status, token = issue_token(dict(parse_qsl(body)))
            return status, "", token
        if not url.path.startswith(API):
            return 404, "", None
        if parts[-1] == "migrate" and "expire" in FAULTS:
            FAULTS.remove("expire")
            TOKENS.clear()
        if not self.is_authenticated():
            return 401, "", None
        if self.command == "GET":
            return 200, *get(parts[2:], dict(parse_qsl(url.query)))
        return 200, "action", post(parts[2:], json.loads(body), correlation)

    def describe(self, error: Fault) -> tuple[int, str, Object | None]:
        fault: Object = {"detail": error.detail, "reason": "Operation Failed"}
        if not error.detail:
            return error.status, "", None
        if self.command == "GET":
            return error.status, "fault", fault
        return error.status, "action", {"fault": fault, "status": "failed"}

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        correlation = self.headers.get("Correlation-Id", str(uuid.uuid4()))[:36]
        with ENGINE.lock:
            try:
                status, root, content = self.respond(body, correlation)
            except Fault as error:
                status, root, content = self.describe(error)
            lost = self.path.endswith("/migrate") and status == 200 and "lose" in FAULTS
            with (DIRECTORY / "log").open("a") as log:
                print(self.command, self.path, correlation, "lost" if lost else status, file=log)
            if lost:
                FAULTS.remove("lose")
                return
        self.send_content(status, root, content, correlation)

    do_POST = do_GET

    def send_content(self, status: int, root: str, content: Object | None, correlation: str) -> None:
        if content is None:
            kind, data = "text/html", b"" if status == 404 else b"<html><body>Error</body></html>"
        elif self.headers["Accept"] == "application/json":
            kind, data = "application/json", json.dumps(content).encode()
        else:
            kind, data = "application/xml", ElementTree.tostring(as_xml(root, content))
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(data)))
        self.send_header("Correlation-Id", correlation)
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, format: str, *args: object) -> None:
        """do_GET() writes the log."""


def main() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(DIRECTORY / "server.pem", DIRECTORY / "server.key")
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    (DIRECTORY / "port").write_text(f"{server.server_port}\n")
    server.serve_forever()


if __name__ == "__main__":
    main()
