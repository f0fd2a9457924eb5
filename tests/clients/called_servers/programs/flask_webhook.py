"""Admission webhook on Flask. It denies every object, in the way that the object's name says."""

import json

from flask import Flask, request
from werkzeug.serving import make_server

app = Flask(__name__)


# The API server drops the slash at the end of a path, and Flask redirects to add it again.
@app.post("/review/")
def deny() -> object:
    review = request.get_json()
    review["response"] = {"uid": review["request"]["uid"], "allowed": False, "status": {"message": request.full_path}}
    if review["request"]["name"] == "streamed":
        return iter(json.dumps(review, indent=1).splitlines())
    return review


server = make_server("127.0.0.1", 0, app, threaded=True, ssl_context=("webhook.crt", "webhook.key"))
print(server.port, flush=True)
server.serve_forever()
