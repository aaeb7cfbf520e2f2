"""What virt-api does when a migration is created: its mutating and its validating webhook, with its words and codes."""
import base64
import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from kube import MIGRATIONS, VMIS, Api, ApiError, Object, is_final, path_in
from machines import fate_of

FINALIZER = "kubevirt.io/migrationJobFinalize"
VMI_LABEL = "kubevirt.io/vmi-name"


def mutate(migration: Object) -> Object:
    metadata = migration["metadata"]
    metadata.setdefault("labels", {})[VMI_LABEL] = migration["spec"].get("vmiName", "")
    metadata.setdefault("finalizers", []).append(FINALIZER)
    patch = json.dumps([{"op": "replace", "path": "/metadata", "value": metadata}])
    return {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(patch.encode()).decode()}


def objection(api: Api, namespace: str, name: str) -> str | None:
    try:
        status = api.call("GET", f"{path_in(namespace, VMIS)}/{name}").get("status", {})
    except ApiError as error:
        return f'the VMI "{namespace}/{name}" does not exist' if error.status == 404 else str(error)
    if status.get("phase") in ("Succeeded", "Failed"):
        return "Cannot migrate VMI in finalized state."
    for condition in status.get("conditions", []):
        if condition["type"] == "LiveMigratable" and condition["status"] == "False":
            return f"Cannot migrate VMI, Reason: {condition['reason']}, Message: {condition['message']}"
    for other in api.items(f"{path_in(namespace, MIGRATIONS)}?labelSelector={VMI_LABEL}%3D{name}"):
        if not is_final(other):
            return (f"in-flight migration detected. Active migration job ({other['metadata']['uid']}) "
                    f"is currently already in progress for VMI {name}.")
    return None


def validate(state: Path, request: Object) -> Object:
    api, migration, namespace = Api(state), request["object"], request["namespace"]
    name = migration["spec"].get("vmiName")
    if not name:
        return {"allowed": False, "status": {"code": 422, "reason": "Invalid", "message": "vmiName is missing"}}
    why = objection(api, namespace, name)
    if why is not None:
        return {"allowed": False, "status": {"code": 400, "message": why}}
    if fate_of(state, name) == "twice" and not request["dryRun"] and request["userInfo"]["username"] != "admin":
        # The same request was sent before, and gets in first: this one ends with 409 AlreadyExists.
        metadata = {key: migration["metadata"].get(key) for key in ("name", "labels", "annotations")}
        api.call("POST", path_in(namespace, MIGRATIONS), {**migration, "metadata": metadata})
    return {"allowed": True}


def configuration(kind: str, name: str, url: str, ca: bytes) -> Object:
    return {
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": "virt-api"},
        "webhooks": [{
            "name": name, "admissionReviewVersions": ["v1"], "sideEffects": "NoneOnDryRun", "timeoutSeconds": 30,
            "clientConfig": {"url": url, "caBundle": base64.b64encode(ca).decode()},
            "rules": [{"apiGroups": ["kubevirt.io"], "apiVersions": ["v1"], "resources": [MIGRATIONS],
                       "operations": ["CREATE"]}]}]}


def serve(state: Path, api: Api) -> None:
    """Listens beside the API server, in a thread, and tells the API server so."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            request = review.pop("request")
            response = mutate(request["object"]) if self.path.startswith("/mutate") else validate(state, request)
            body = json.dumps({**review, "response": {"uid": request["uid"], **response}}).encode()
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: Any) -> None:
            pass

    server = ThreadingHTTPServer((api.connection.host, 0), Handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(state / "api/server.pem", state / "api/server.key")
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url, ca = f"https://{api.connection.host}:{server.server_port}", (state / "api/ca.pem").read_bytes()
    for kind, name, path in (("Mutating", "migrations-mutator.kubevirt.io", "mutate"),
                             ("Validating", "migration-create-validator.kubevirt.io", "validate")):
        api.call("POST", f"/apis/admissionregistration.k8s.io/v1/{kind.lower()}webhookconfigurations",
                 configuration(f"{kind}WebhookConfiguration", name, f"{url}/{path}", ca))
