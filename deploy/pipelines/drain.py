"""Drains a region: GSLBCTL_TOKEN=... python3 drain.py https://192.0.2.53:8053 ca.pem fra 30m"""
import os, sys
import jsonschema, requests

node, ca, region, duration = sys.argv[1:]

def call(method, path, **request):
    headers = {"Authorization": f"Bearer {os.environ['GSLBCTL_TOKEN']}"}
    reply = requests.request(method, node + path, headers=headers, verify=ca, timeout=30, **request)
    if not reply.ok:
        sys.exit("{code}: {message}".format(**reply.json()))
    return reply.json()

api = call("GET", "/v1/openapi.json")
drain = {"target": region, "kind": "drain", "for": duration, "reason": "deployment"}
jsonschema.validate(drain, {"$ref": "#/components/schemas/OverrideRequest", **api})
applied = call("POST", "/v1/overrides", json=drain)
waited = call("GET", "/v1/wait", params={"revision": applied["revision"], "timeout": "20s"})
print(f"{applied['change']}: served by {', '.join(waited['serving'])}")
sys.exit(0 if waited["done"] else 1)
