"""Runs Kubernetes: the control plane on the current machine, and three workers.

The manifests place each member on a worker of its own.
"""

import json
import os
import secrets
import shutil
import ssl
import threading
import urllib.request
from dataclasses import dataclass
from pathlib import Path

from images import PAUSE
from machine import GATEWAY, Machine, create_network, sh, start, until

API = f"https://{GATEWAY}:6443"
TOKEN = secrets.token_hex(16)
WORKERS = ["worker1", "worker2", "worker3"]

CONTROL_PLANE = {
    "etcd": "--data-dir /run/etcd",
    "kube-apiserver": f"""--etcd-servers http://127.0.0.1:2379 --advertise-address {GATEWAY}
        --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC
        --service-account-key-file sa.key --service-account-signing-key-file sa.key
        --service-account-issuer https://kubernetes.default.svc.cluster.local
        --service-cluster-ip-range 10.96.0.0/16 --kubelet-preferred-address-types InternalIP""",
}

CONTROLLERS = {
    "kube-controller-manager": """--kubeconfig $KUBECONFIG --leader-elect=false --secure-port 0 --root-ca-file api.crt
        --service-account-private-key-file sa.key --flex-volume-plugin-dir /var/lib/flex""",
    "kube-scheduler": "--kubeconfig $KUBECONFIG --leader-elect=false --secure-port 0",
    "coredns": "-conf Corefile",
}

# As with kubeadm's settings, the name of a restarted pod resolves to its previous address for up to 30 s.
COREFILE = """. {
    bind %s
    cache 30
    kubernetes cluster.local {
        kubeconfig %s test
        ttl 30
    }
}
"""

CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "%s"
restrict_oom_score_adj = true
disable_cgroup = true
disable_apparmor = true
cni.bin_dir = "%s"
"""

KUBELET = f"""apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {{ anonymous: {{ enabled: true }}, webhook: {{ enabled: false }} }}
authorization: {{ mode: AlwaysAllow }}
featureGates: {{ KubeletInUserNamespace: true }}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
oomScoreAdj: 0
localStorageCapacityIsolation: false
evictionHard: {{ nodefs.available: "0%" }}
imageGCHighThresholdPercent: 100
volumePluginDir: /var/lib/flex
clusterDNS: [{GATEWAY}]
clusterDomain: cluster.local
"""

# The kubelet requires these global sysctls. Private files cover them, so that the host's values stay unchanged.
SYSCTLS = {"kernel/panic": 10, "kernel/panic_on_oops": 1, "vm/overcommit_memory": 1}

STORAGE_CLASS = """apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: local, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
"""

VOLUME = """---
apiVersion: v1
kind: PersistentVolume
metadata: { name: %(name)s }
spec:
  storageClassName: local
  capacity: { storage: 5Gi }
  accessModes: [ReadWriteOnce]
  local: { path: /var/lib/%(name)s }
  nodeAffinity:
    required:
      nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [%(worker)s] }] }]
"""

# A deleted claim does not return its volume, so each installation and each lost volume needs a new one.
VOLUMES_PER_WORKER = 12


def start_cluster(images):
    create_network()
    start_control_plane()
    workers = [Machine(name, ".") for name in WORKERS]
    for number, worker in enumerate(workers, 1):
        start_worker(worker, number, images)
    sh("echo 1 >/proc/sys/net/ipv4/ip_forward; ip route add 10.96.0.0/16 via 198.18.0.11")
    volumes = STORAGE_CLASS
    for worker in workers:
        for name in [f"{worker.name}-{number}" for number in range(VOLUMES_PER_WORKER)]:
            (worker.directory / "lib" / name).mkdir()
            volumes += VOLUME % {"name": name, "worker": worker.name}
    sh("kubectl create -f -", volumes)
    until("the workers", lambda: sh(f"kubectl wait --for condition=Ready node {' '.join(WORKERS)}"))


def start_control_plane():
    os.environ["KUBECONFIG"] = str(Path("kubeconfig").resolve())
    Path("tokens.csv").write_text(f"{TOKEN},admin,1,system:masters\n")
    Path("Corefile").write_text(COREFILE % (GATEWAY, os.environ["KUBECONFIG"]))
    sh(f"""
        openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.crt -subj /CN=api \
            -addext subjectAltName=IP:{GATEWAY}
        openssl genrsa -out sa.key 2048
        kubectl config set-cluster test --server {API} --certificate-authority api.crt --embed-certs
        kubectl config set-credentials test --token {TOKEN}
        kubectl config set-context test --cluster test --user test
        kubectl config use-context test
    """)
    for programs in [CONTROL_PLANE, CONTROLLERS]:
        for name, arguments in programs.items():
            start(f"/var/log/{name}.log", f"exec {name} {' '.join(arguments.split())}")
        until("the API server", lambda: sh("kubectl get --raw /readyz"))


def start_worker(worker, number, images):
    address, pods = f"198.18.0.1{number}", f"10.244.{number}.0/24"
    worker.connect(address)
    sh(f"ip route add {pods} via {address}")
    worker.sh(f"ip route add default via {GATEWAY}; echo 1 >/proc/sys/net/ipv4/ip_forward")
    for name, value in SYSCTLS.items():
        worker.sh(f"echo {value} >{Path(name).name}; mount --bind {Path(name).name} /proc/sys/{name}")
    bridge = {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True}
    bridge["ipam"] = {"type": "host-local", "subnet": pods}
    network = json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]})
    worker.sh("mkdir -p /etc/cni/net.d; cat >/etc/cni/net.d/10.conflist", network)
    plugins = Path(shutil.which("containerd")).parents[1] / "lib/cni"
    worker.sh("cat >containerd.toml", CONTAINERD % (PAUSE, plugins))
    worker.sh("cat >kubelet.yaml", KUBELET)
    worker.start("containerd", "exec containerd --config containerd.toml")
    until("containerd", lambda: worker.sh(f"ctr -n k8s.io images import {images}"))
    worker.start("kubelet", f"exec kubelet --config kubelet.yaml --kubeconfig $KUBECONFIG --node-ip {address}")
    worker.start(
        "kube-proxy",
        "exec kube-proxy --kubeconfig $KUBECONFIG --cluster-cidr 10.244.0.0/16 --oom-score-adj 0 "
        "--conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0",
    )


@dataclass(frozen=True)
class Pod:
    uid: str
    worker: str | None
    address: str | None
    # Whether the liveness endpoint has responded.
    is_started: bool
    # Whether Services send new queries to the pod.
    is_ready: bool
    restarts: int

    @staticmethod
    def parse(pod):
        status = pod["status"]
        node = status.get("containerStatuses", [{}])[0]
        return Pod(
            uid=pod["metadata"]["uid"],
            worker=pod["spec"].get("nodeName"),
            address=status.get("podIP"),
            is_started=node.get("started", False),
            is_ready=node.get("ready", False) and "deletionTimestamp" not in pod["metadata"],
            restarts=node.get("restartCount", 0),
        )


def watch_pods(namespace, on_change):
    """Calls `on_change` from a thread with all pods of a namespace by name, whenever a pod changes."""
    url = f"{API}/api/v1/namespaces/{namespace}/pods?watch=true&resourceVersion=0&timeoutSeconds=86400"
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {TOKEN}"})
    events = urllib.request.urlopen(request, context=ssl.create_default_context(cafile="api.crt"))

    def follow():
        pods = {}
        for event in map(json.loads, events):
            name = event["object"]["metadata"]["name"]
            pods[name] = Pod.parse(event["object"])
            if event["type"] == "DELETED":
                del pods[name]
            on_change(dict(pods))

    threading.Thread(target=follow, daemon=True).start()
