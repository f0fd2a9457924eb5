"""Operator of the drill, on kopf. Each of its three kinds is harmed by a careless undelete.

An Authority owns a Secret with a key, and gets a new key whenever that Secret is missing, as with cert-manager.
A Task runs once, and only its status says that it has. A Database has a ConfigMap elsewhere, which its finalizer deletes.
"""

import json
import os
import secrets
import ssl
import urllib.error
import urllib.request
from typing import Any

import kopf

GROUP = "drill.example.com"
TLS = ssl.create_default_context(cafile=os.environ["API_CA"])


def send(method: str, path: str, body: object = None) -> None:
    """Sends a request. It is no error if the object exists already, is gone, or its namespace is being deleted."""
    headers = {"Authorization": os.environ["API_TOKEN"], "Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(os.environ["API_URL"] + path, data, headers, method=method)
    try:
        urllib.request.urlopen(request, context=TLS).close()
    except urllib.error.HTTPError as error:
        if error.code not in (403, 404, 409):
            raise


@kopf.on.startup()
def configure(settings: Any, **_: Any) -> None:
    settings.posting.enabled = False


@kopf.on.event(GROUP, "v1", "authorities")
def keep_key(event: Any, body: Any, name: str, namespace: str, **_: Any) -> None:
    if event["type"] == "DELETED" or "deletionTimestamp" in body["metadata"]:
        return
    owner = {"apiVersion": f"{GROUP}/v1", "kind": "Authority", "name": name, "uid": body["metadata"]["uid"]}
    metadata = {"name": name, "ownerReferences": [owner | {"controller": True}]}
    secret = {"metadata": metadata, "stringData": {"key": secrets.token_hex()}}
    send("POST", f"/api/v1/namespaces/{namespace}/secrets", secret)


@kopf.on.event(GROUP, "v1", "tasks")
def run_once(event: Any, status: Any, patch: Any, **_: Any) -> None:
    if event["type"] != "DELETED" and "run" not in status:
        patch.status["run"] = secrets.token_hex()


@kopf.on.create(GROUP, "v1", "databases")
def provision(namespace: str, **_: Any) -> None:
    send("POST", "/api/v1/namespaces/default/configmaps", {"metadata": {"name": namespace}})


@kopf.on.delete(GROUP, "v1", "databases")
def destroy(namespace: str, **_: Any) -> None:
    send("DELETE", f"/api/v1/namespaces/default/configmaps/{namespace}")
