"""What Nova asks of Glance and Neutron for servers without ports. Nobody's token is looked at.

Glance has the images in /mnt/images: ID is the data, ID.json the description. Neutron has nothing at all.
"""
import json
import re
from pathlib import Path
from typing import Iterable
from wsgiref.types import StartResponse, WSGIEnvironment
from wsgiref.util import application_uri

IMAGES = Path("/mnt/images")
IMAGE_MEMBERS = ("id", "name", "size", "status", "visibility", "disk_format", "container_format", "min_disk", "min_ram")
JSON = "application/json"


def find(path: str, base: str) -> tuple[str, bytes] | None:
    """The type and the content of what is at this path."""
    found: object
    if image := re.fullmatch(r"/v2/images/([0-9a-f-]{36})(/file)?", path):
        file = IMAGES / (image[1] if image[2] else f"{image[1]}.json")
        return ("application/octet-stream" if image[2] else JSON, file.read_bytes()) if file.exists() else None
    if path == "/":
        found = {"versions": [{"id": "v2.0", "status": "CURRENT", "links": [{"rel": "self", "href": f"{base}v2"}]}]}
    elif path == "/v2/schemas/image":
        found = {"name": "image", "properties": {member: {} for member in IMAGE_MEMBERS}}
    elif kind := re.fullmatch(r"/v2\.0/(extensions|floatingips|networks|ports|security-groups|subnets)", path):
        found = {kind[1].replace("-", "_"): []}
    else:
        return None
    return JSON, json.dumps(found).encode()


def application(request: WSGIEnvironment, start: StartResponse) -> Iterable[bytes]:
    found = find(request["PATH_INFO"], application_uri(request)) if request["REQUEST_METHOD"] == "GET" else None
    kind, content = found or (JSON, b"{}")
    start("200 OK" if found else "404 Not Found", [("Content-Type", kind)])
    return [content]
