"""Installs kubernetes-members.yaml with the commands of the manual, and follows its pods."""

import json
import re
from pathlib import Path

import kubernetes
import manual
from machine import attempt, check, sh, start, until

DOMAIN = "members.gslb.svc.cluster.local"

TRAFFIC = '''
regions = [{ id = "fra", capacity = 1000 }, { id = "iad", capacity = 1000 }]
pools = [{ id = "web", endpoints = [{ id = "web-fra", region = "fra", address = "192.0.2.10" }] }]
names = [{ name = "www.shop.example", pool = "web" }]

[[zones]]
name = "shop.example"
records = """
@ 3600 SOA ns1.example.com. hostmaster.example.com. 1 7200 900 1209600 60
@ 3600 NS  ns1.example.com.
@ 3600 NS  ns2.example.com.
"""
'''


class Members:
    NAMES = ["gslb-0", "gslb-1", "gslb-2"]

    def __init__(self):
        self.pods = {}
        # The address of the Service `dns`, while the members are installed.
        self.service = None
        self.logged = set()
        Path("deploy").symlink_to(manual.ROOT / "deploy")
        kubernetes.watch_pods("gslb", self.update)

    def update(self, pods):
        # The test's own commands bypass the cache of CoreDNS, so that changes continue while a pod's name is outdated.
        hosts = "".join(f"{pod.address} {name}.{DOMAIN}\n" for name, pod in pods.items() if pod.address)
        Path("/etc/hosts.new").write_text(f"127.0.0.1 localhost\n{hosts}")
        Path("/etc/hosts.new").replace("/etc/hosts")
        self.pods = pods
        # Kubernetes deletes the log together with the pod.
        for name, pod in pods.items():
            if pod.is_started and pod.uid not in self.logged:
                self.logged.add(pod.uid)
                start(f"/var/log/{name}.{len(self.logged)}.log", f"exec kubectl -n gslb logs -f {name} -c node")

    def install(self):
        sh(manual.block("kubectl apply -f deploy/containers/kubernetes-members.yaml"))
        context = Path("prod/ctl.toml").read_text()
        for name in self.NAMES:
            servers = f'servers = ["https://{name}.{DOMAIN}:8053"]'
            Path(f"prod/{name}.toml").write_text(re.sub(r"(?m)^servers = .*", servers, context))
        self.await_healthy()
        sh("gslbctl apply -f - --wait --timeout 60s", TRAFFIC)
        self.service = sh("kubectl -n gslb get service dns -o jsonpath={.spec.clusterIP}")
        until("the Service", lambda: sh(f"dig @{self.service} www.shop.example +short +tries=1 +time=1"))

    def uninstall(self):
        print(attempt("kubectl -n gslb get pods -o wide; gslbctl status").stdout)
        sh(f"kubectl uncordon {' '.join(kubernetes.WORKERS)}; kubectl delete namespace gslb; rm -r prod")
        self.service = None

    def await_healthy(self):
        """Waits until all three pods are ready, and their members are reachable voters with a leader."""

        def is_healthy():
            check(sum(pod.is_ready for pod in self.pods.values()) == 3, self.pods)
            nodes = json.loads(sh("gslbctl status --json"))["nodes"]
            voters = [node for node in nodes if node["member"] == "voter" and node["heard"]]
            return len(voters) == 3 and any(node["leads"] for node in voters)

        until("three ready voters", is_healthy)

    def delete_pods(self, *names):
        """Deletes pods, and waits until Kubernetes has created their successors."""
        old = {name: self.pods[name].uid for name in names}
        sh(f"kubectl -n gslb delete pod --wait=false {' '.join(names)}")
        until("new pods", lambda: all(name in self.pods and self.pods[name].uid != old[name] for name in names))

    def await_started(self, name):
        until(f"{name} to start", lambda: name in self.pods and self.pods[name].is_started)
