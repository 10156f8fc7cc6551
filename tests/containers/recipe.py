"""Follows the recipe for an app in several Kubernetes clusters.

A web server in a pod stands for the load balancer of each cluster. nsupdate replaces external-dns, for which
there is no package.
"""

import re
from pathlib import Path

import manual
from images import PAUSE
from machine import attempt, check, sh, until

PAGE = "recipes/kubernetes-clusters.md"


def start_web_server(region):
    script = "busybox mkdir /www; echo ok >/www/health; exec busybox httpd -f -h /www"
    sh(f"kubectl run {region} --image {PAUSE} --command -- /usr/bin/busybox sh -c '{script}'")
    sh(f"kubectl wait --for condition=Ready --timeout 3m pod/{region}")
    return sh(f"kubectl get pod {region} -o jsonpath={{.status.podIP}}")


def run_job(app_file):
    Path("store.toml").write_text(app_file)
    *commands, wait = manual.block("job/gslb-apply", PAGE).splitlines()
    sh("\n".join(commands))
    state = "kubectl -n store get job gslb-apply -o jsonpath={.status.conditions[*].type}"
    outcome = until("the Job", lambda: re.search("Complete|Failed", sh(state)))[0]
    if outcome == "Complete":
        sh(wait)
    return outcome == "Complete", sh("kubectl -n store logs job/gslb-apply")


def app_in_several_clusters(members):
    def publish(key, region):
        update = f"server {members.service}\nzone shop.example\n"
        update += f"update add ingress.{region}.k8s.shop.example 60 A {addresses[region]}\nsend\n"
        return attempt(f"nsupdate -k {key}.key", update)

    def await_answers(*regions):
        queries = f"@{members.service} store.shop.example +short\n" * 30
        expected = {addresses[region] for region in regions}
        until(f"answers from {regions}", lambda: set(sh("dig -f -", queries).split()) == expected)

    addresses = {region: start_web_server(region) for region in ["fra", "iad"]}
    for region in addresses:
        sh(manual.block("gslbctl key add", PAGE).replace("fra", region))
    check("REFUSED" in publish("fra", "iad").stderr, "the key of fra may change the record of iad")
    check(publish("fra", "fra").returncode == 0, "the key of fra cannot change its record")

    sh(manual.block("gslbctl sso add", PAGE))
    servers = re.search(r"(?m)^servers = .*", Path("prod/ctl.toml").read_text())[0]
    job = (manual.ROOT / "deploy/pipelines/kubernetes-job.yaml").read_text()
    Path("kubernetes-job.yaml").write_text(re.sub("servers = .*", servers, job))
    sh("cp prod/ca.pem .")
    app_file = (manual.ROOT / "deploy/updates/external-dns-traffic.toml").read_text()
    check(*run_job(re.sub('.*id = "store-iad".*\n', "", app_file)))
    await_answers("fra")

    # The second cluster joins the app before it has published its record.
    check(*run_job(app_file))
    await_answers("fra")
    check(publish("iad", "iad").returncode == 0, "the key of iad cannot change its record")
    await_answers("fra", "iad")

    is_complete, log = run_job(app_file + '\n[[names]]\nname = "other.shop.example"\npool = "store"\n')
    check(not is_complete and "other.shop.example" in log, f"the Job may add a name of another team:\n{log}")
    sh("kubectl delete pod fra --grace-period 1")
    await_answers("iad")
