"""The API server, as the lab's administrator reaches it."""
import http.client
import json
import ssl
from pathlib import Path
from typing import Any

Object = dict[str, Any]

GROUP = "/apis/kubevirt.io/v1"
VMIS = "virtualmachineinstances"
MIGRATIONS = "virtualmachineinstancemigrations"


class ApiError(Exception):
    """The API server refused (status), or did not answer (status 0)."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"{status} {text}")
        self.status = status


def path_in(namespace: str, plural: str) -> str:
    return f"{GROUP}/namespaces/{namespace}/{plural}"


def path_of(thing: Object) -> str:
    plural = VMIS if thing["kind"] == "VirtualMachineInstance" else MIGRATIONS
    return f"{path_in(thing['metadata']['namespace'], plural)}/{thing['metadata']['name']}"


def is_final(migration: Object) -> bool:
    return migration.get("status", {}).get("phase") in ("Succeeded", "Failed")


class Api:
    """One connection: for one thread."""

    def __init__(self, state: Path) -> None:
        self.token = (state / "api/admin.token").read_text().strip()
        self.connection = http.client.HTTPSConnection(
            (state / "api/address").read_text().strip(), timeout=20,
            context=ssl.create_default_context(cafile=state / "api/ca.pem"))

    def call(self, method: str, path: str, body: Object | None = None) -> Object:
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        try:
            self.connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
            answer = self.connection.getresponse()
            text = answer.read()
        except (OSError, http.client.HTTPException) as error:
            self.connection.close()
            raise ApiError(0, str(error)) from error
        if answer.status >= 300:
            raise ApiError(answer.status, text.decode(errors="replace"))
        result: Object = json.loads(text)
        return result

    def items(self, path: str) -> list[Object]:
        return list(self.call("GET", path)["items"])

    def update(self, thing: Object, part: str = "") -> None:
        """Refused with 409 when somebody changed it since it was read."""
        stored = self.call("PUT", path_of(thing) + part, thing)
        thing["metadata"]["resourceVersion"] = stored["metadata"]["resourceVersion"]
