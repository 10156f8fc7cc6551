"""The scenarios with the members as pods."""

import json
import re
from pathlib import Path

import kubernetes
import manual
from load import Load, Outcome
from machine import Machine, attempt, check, sh, until
from recipe import app_in_several_clusters


def rollout(members):
    with Load(members) as load:
        old = {pod.uid for pod in members.pods.values()}
        sh("kubectl -n gslb rollout restart statefulset gslb")
        sh("kubectl -n gslb rollout status statefulset gslb", timeout_s=600)
        check(not old & {pod.uid for pod in members.pods.values()}, "a pod was not replaced")
    check(not load.outcomes["Service"][Outcome.UNANSWERED], "the Service lost queries")


def restart_of_all_pods(members):
    with Load(members):
        members.delete_pods(*members.NAMES)


def lost_volume(members):
    """The last pod loses its volume while the others keep running."""
    with Load(members) as load:
        sh("kubectl -n gslb delete pvc data-gslb-2 --wait=false")
        members.delete_pods("gslb-2")
        readmit(members, load, "gslb-2")


def lost_first_volume(members):
    """All pods restart. The pod that founded the cluster has lost its volume, and starts before the others."""
    with Load(members) as load:
        others = " ".join(set(kubernetes.WORKERS) - {members.pods["gslb-0"].worker})
        sh(f"kubectl cordon {others}; kubectl -n gslb delete pvc data-gslb-0 --wait=false")
        members.delete_pods(*members.NAMES)
        members.await_started("gslb-0")
        load.await_queries("gslb-0")
        sh(f"kubectl uncordon {others}")
        readmit(members, load, "gslb-0")


def readmit(members, load, name):
    """Readmits a pod that has an empty volume, and checks that it votes, also after a further restart."""
    members.await_started(name)
    load.await_changes()
    load.await_queries(name)
    pod = members.pods[name]
    check(not pod.is_ready and pod.restarts == 0, f"{name} must wait for its readmission: {pod}")
    sh(f"gslbctl node readmit {name}")
    members.await_healthy()
    members.delete_pods(name)
    members.await_healthy()
    # While another pod cannot be scheduled, changes need the vote of the readmitted member.
    worker = members.pods["gslb-1"].worker
    sh(f"kubectl cordon {worker}")
    members.delete_pods("gslb-1")
    load.await_changes()
    sh(f"kubectl uncordon {worker}")


def backup(members):
    """Fetches a scheduled backup from a pod, which has no `tar`."""
    listing = manual.line("gslbctl snapshot list")
    file = until("a scheduled backup", lambda: re.search(r"/\S+\.gslb", sh(listing)))[0]
    sh(manual.line("gslbctl snapshot cat").replace("FILE", file))
    check("prod" in sh(manual.line("gslbctl snapshot inspect")), "the backup lacks the cluster's name")


def restore_with_helm(members):
    """Loses all volumes after a key rotation. The restored zone has the same DS record, and valid signatures."""
    sh("gslbctl dnssec enable shop.example --wait --reason test")
    ds = sh("gslbctl dnssec ds shop.example --early")
    index = int(json.loads(sh("gslbctl status --json"))["revision"].split(".")[1])

    def has_keys():
        file = max(re.findall(r"/\S+\.gslb", sh(manual.line("gslbctl snapshot list"))))
        return int(file.removesuffix(".gslb").rsplit("-", 1)[1]) >= index and file

    sh(manual.line("gslbctl snapshot cat").replace("FILE", until("a backup of the signed zone", has_keys)))
    sh("gslbctl cluster rotate-key --reason test")
    image = sh("kubectl -n gslb get statefulset gslb -o jsonpath={.spec.template.spec.containers[0].image}")
    repository, tag = image.rsplit(":", 1)
    manifest = "kubectl delete -f deploy/containers/kubernetes-members.yaml --wait"
    sh(manual.block("helm uninstall").replace("helm uninstall gslb -n gslb --wait", manifest))
    sh(manual.block("backup.gslb=prod.gslb"))
    sh(manual.block("job/restore").replace("REGISTRY/gslb", f"{repository},image.tag={tag}"), timeout_s=600)
    members.await_healthy()
    check(sh("gslbctl dnssec ds shop.example --early") == ds, "the DS record has changed")
    tag, algorithm, digest_type, digest = ds.split()[-4:]
    Path("anchor").write_text(f'trust-anchors {{ shop.example. static-ds {tag} {algorithm} {digest_type} "{digest}"; }};')
    service = sh("kubectl -n gslb get service dns -o jsonpath={.spec.clusterIP}")
    validate = f"delv @{service} -a anchor +root=shop.example www.shop.example"
    until("a validated answer", lambda: "fully validated" in sh(validate))
    members.service = service


def doctor(members):
    """Runs `doctor` on a workstation that can reach only the Kubernetes API, and then with access to the pods."""
    # Just after the first start, the cluster's DNS has not published every pod yet, which is a real fault.
    status = "gslbctl --context prod/ctl.toml status --wide"
    until("direct links between all pods", lambda: "cannot reach" not in sh(status))
    with Machine("workstation", ".") as workstation:
        workstation.connect("198.18.0.2")
        workstation.sh(f"ln -s {Path('prod').resolve()} prod")
        workstation.sh(f"{manual.line('D=members')}; {manual.line('/etc/hosts').replace('sudo ', '')}")
        workstation.start("port-forward", manual.line("port-forward").removesuffix("&"))
        until("the forwarded port", lambda: workstation.sh(manual.line("--context prod/ctl.toml status")))
        # The test's zone has no parent.
        command = "gslbctl --context prod/ctl.toml doctor --no-delegation --json"
        check_findings(workstation.attempt(command), {"ok", "warn", "unknown"})
    check_findings(attempt(f"{command} --dns {members.service}"), {"ok", "warn"})


def check_findings(result, levels):
    check(result.stdout, result.stderr)
    findings = json.loads(result.stdout)["findings"]
    check(any(finding["what"] == "raft" and finding["level"] == "ok" for finding in findings), findings)
    false = [finding for finding in findings if finding["level"] not in levels]
    check(not false, false)


SCENARIOS = [
    doctor,
    app_in_several_clusters,
    rollout,
    restart_of_all_pods,
    backup,
    lost_volume,
    lost_first_volume,
    restore_with_helm,
]
