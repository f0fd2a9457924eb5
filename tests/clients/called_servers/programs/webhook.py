"""Admission webhook on Python's http.server. It denies every object, in the way that the object's name says."""

import gzip
import json
import ssl
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        name = review["request"]["name"]
        review["response"] = {"uid": review["request"]["uid"], "allowed": False, "status": {"message": self.path}}
        body = json.dumps(review).encode()

        if name == "continue":
            self.handle_expect_100()
        self.send_response(200)
        if name == "gzip":
            assert self.headers["Accept-Encoding"] == "gzip"
            self.send_header("Content-Encoding", "gzip")
            body = gzip.compress(body)
        # By default, the response is HTTP/1.0 without a length, and TLS ends without close_notify.
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("webhook.crt", "webhook.key")
server = ThreadingHTTPServer(("127.0.0.1", 0), Webhook)
server.socket = tls.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
