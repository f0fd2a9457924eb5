"""Extension API server with aggregated discovery, only OpenAPI v2, and an admission webhook."""

import gzip
import json
import ssl
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
VERSION = {"version": "v1", "resources": [{"resource": "reviews", "scope": "Cluster", "verbs": ["create"]}]}
# Only v1 is served at its own path.
GROUPS = {"items": [{"metadata": {"name": "example.com"}, "versions": [VERSION, {**VERSION, "version": "v2"}]}]}
OTHER = "/apis/example.com/v1/others"
POD = "io.k8s.api.core.v1.Pod"
OPERATION = {"produces": ["*/*"], "responses": {"200": {"description": "OK", "schema": {"$ref": "#/definitions/" + POD}}}}
OPENAPI = {
    "swagger": "2.0",
    "info": {"title": "Example", "version": "1"},
    "paths": {"/apis/example.com/v1/reviews": {"post": OPERATION}},
    "definitions": {POD: {"type": "string"}},
}


class Extension(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/apis" and AGGREGATED in self.headers["Accept"]:
            self.respond(GROUPS, AGGREGATED)
        elif self.path == "/apis/example.com/v1":
            self.respond({"status": "fine"})
        elif self.path == "/openapi/v2":
            self.respond(OPENAPI)
        else:
            self.send_error(404)

    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if review["request"]["name"] == "redirect" and not self.path.startswith(OTHER):
            self.send_response(307)
            self.send_header("Location", OTHER)
            self.end_headers()
            return

        status = {"message": self.headers["X-Remote-User"]}
        self.respond({**review, "response": {"uid": review["request"]["uid"], "allowed": False, "status": status}})

    def respond(self, document: object, content_type: str = "application/json") -> None:
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("Content-Type", content_type)
        if self.headers["Accept-Encoding"] == "gzip":
            self.send_header("Content-Encoding", "gzip")
            body = gzip.compress(body)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("webhook.crt", "webhook.key")
server = ThreadingHTTPServer(("127.0.0.1", 0), Extension)
server.socket = tls.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
