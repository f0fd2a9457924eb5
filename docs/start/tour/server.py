"""Two mutating webhooks and an extension API server for the tour.

It listens on a free port, and writes the manifests of templates/ with that port into the current directory.
To stay short, it borrows the certificate of the API server, and does not authenticate its clients.
"""

import base64
import json
import ssl
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import Template

PKI = Path(".pintle/pki")
API = "hello.example.com/v1"

# The JSON patch of each webhook, by its path.
PATCHES = {
    "/sidecar": [{"op": "add", "path": "/spec/containers/-", "value": {"name": "sidecar", "image": "envoy:1.35"}}],
    "/corrupt": [{"op": "replace", "path": "/spec/replicas", "value": -1}],
}

DISCOVERY = {
    "apiVersion": "v1",
    "kind": "APIResourceList",
    "groupVersion": API,
    "resources": [{"name": "greetings", "kind": "Greeting", "namespaced": False, "verbs": ["list"]}],
}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        """Responds to an AdmissionReview."""
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        path = self.path_without_query()
        if path not in PATCHES:
            self.send_error(404)
            return

        patch = json.dumps(PATCHES[path])
        response = {
            "uid": review["request"]["uid"],
            "allowed": True,
            "patchType": "JSONPatch",
            "patch": base64.b64encode(patch.encode()).decode(),
        }
        self.send_json({"apiVersion": review["apiVersion"], "kind": "AdmissionReview", "response": response})

    def do_GET(self) -> None:
        """Serves the extension API."""
        path = self.path_without_query()
        if path == f"/apis/{API}":
            self.send_json(DISCOVERY)
        elif path == f"/apis/{API}/greetings":
            name = "hello-" + self.headers.get("X-Remote-User", "stranger")
            greeting = {"apiVersion": API, "kind": "Greeting", "metadata": {"name": name}}
            self.send_json({"apiVersion": API, "kind": "GreetingList", "metadata": {}, "items": [greeting]})
        else:
            self.send_error(404)

    def path_without_query(self) -> str:
        return self.path.partition("?")[0]

    def send_json(self, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def write_manifests(port: int) -> None:
    ca_bundle = base64.b64encode((PKI / "ca.crt").read_bytes()).decode()
    for template in Path("templates").glob("*.yaml"):
        manifest = Template(template.read_text()).substitute(PORT=port, CA_BUNDLE=ca_bundle)
        Path(template.name).write_text(manifest)


def main() -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(PKI / "server.crt", PKI / "server.key")

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    # Each handshake runs in the thread of its connection, so that a slow one does not block the others.
    server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)

    write_manifests(server.server_port)
    print("ready on port", server.server_port, flush=True)
    server.serve_forever()


main()
