"""Records the OpenAPI documents of a temporary kube-apiserver.

Those in api/openapi-spec of a checkout can't be used: they are generated with all APIs on and OpenAPIEnums off.
"""

import json

import apiserver
from data_set import DataSet, to_json

V2 = "kubernetes/openapi-v2.json"
V3 = "kubernetes/openapi-v3"


def record(kube_apiserver: str, etcd: str, version: str) -> list[DataSet]:
    apiserver.check_version(kube_apiserver, version)
    with apiserver.start(kube_apiserver, etcd) as client:
        v2 = json.loads(client.get("/openapi/v2"))
        v3 = {}
        for path in json.loads(client.get("/openapi/v3"))["paths"]:
            document = json.loads(client.get(f"/openapi/v3/{path}"))
            v3[f"{path.replace('/', '__')}.json"] = to_json(document)

    return [
        DataSet(V2, to_json(v2), f"{len(v2['definitions'])} definitions"),
        DataSet(V3, v3, f"{len(v3)} documents"),
    ]
