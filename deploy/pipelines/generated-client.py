"""Saves a backup, applies a traffic file and prints the export, with a client generated from the OpenAPI document.

    pip install openapi-python-client
    gslbctl api > openapi.json
    openapi-python-client generate --path openapi.json --meta none --output-path gslb_client
    GSLBCTL_TOKEN=... python3 generated-client.py https://192.0.2.53:8053 ca.pem traffic.toml backup.gslb

Generate the client in the directory of this script. The generator warns about application/toml, and sends the traffic
file as application/octet-stream instead. The backup needs a token with the role admin.
"""
import io
import os
import ssl
import sys
from pathlib import Path

from gslb_client import AuthenticatedClient
from gslb_client.api.config import get_config, put_config
from gslb_client.api.snapshot import get_snapshot
from gslb_client.models import BackupFormat, ErrorBody
from gslb_client.types import File


def checked(reply):
    if isinstance(reply, ErrorBody):
        sys.exit(f"{reply.code}: {reply.message}")
    return reply


node, ca, traffic_path, backup_path = sys.argv[1:]
client = AuthenticatedClient(node, token=os.environ["GSLBCTL_TOKEN"], verify_ssl=ssl.create_default_context(cafile=ca))

backup = checked(get_snapshot.sync(client=client, format_=BackupFormat.CURRENT))
Path(backup_path).write_bytes(backup.payload.read())

# The traffic file must not refer to other files. To accept the findings of a refusal, pass them as `gslb_accept`.
traffic = File(io.BytesIO(Path(traffic_path).read_bytes()))
applied = checked(put_config.sync(client=client, body=traffic, reason="generated client"))
print(f"{len(applied.changes)} changes at revision {applied.revision}", file=sys.stderr)

print(checked(get_config.sync(client=client)), end="")
