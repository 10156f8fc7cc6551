"""The scenarios with Docker and Compose."""

import re
from pathlib import Path

import manual
from load import Outcome, query
from machine import GATEWAY, Machine, check, create_network, sh, start, until
from members import TRAFFIC


def remove_containers():
    sh("docker ps --all --quiet | xargs --no-run-if-empty docker rm --force")


def open_console(log):
    """Opens the URL that a console has printed to `log`, and returns the port. The overview must show regions."""
    url = until("the console's URL", lambda: re.search(r"http://127\.0\.0\.1:(\d+)/\S*", Path(log).read_text()))
    page = sh(f"curl --fail --silent --show-error --location --cookie '' '{url[0]}'")
    check("/regions/" in page, f"the overview shows no region:\n{page}")
    refusal = sh(f"curl --silent --output /dev/null --write-out '%{{http_code}}' http://127.0.0.1:{url[1]}/")
    check(refusal in ("401", "403"), f"the console returned {refusal} without the secret of its URL")
    return url[1]


def accepts_tcp(address, port):
    return f"timeout 5 bash -c ': </dev/tcp/{address}/{port}'"


def demo():
    start("/var/log/demo.log", manual.line("docker run --rm --name gslb-demo"))
    console_port = open_console("/var/log/demo.log")
    dig = manual.line("dig @127.0.0.1 -p 5301 www.gslb.example +short")
    # Each region of the demo has its own /24.
    regions = lambda command: {address.rpartition(".")[0] for address in sh(command).split()}
    before = until("an answer", lambda: regions(dig))
    check(regions(f"{dig} +tcp") == before, "the answer over TCP is from another region")
    sh(manual.line("gslb-node demo kill"))
    after = regions(dig)
    check(after and not after & before, f"the answer was from {before}, and is from {after} after the failure")
    sh(manual.line("docker exec gslb-demo gslbctl status"))
    create_network()
    with Machine("neighbour", ".") as neighbour:
        neighbour.connect("198.18.0.2")
        for port in [5301, console_port]:
            error = neighbour.attempt(accepts_tcp(GATEWAY, port)).stderr
            check("refused" in error, f"port {port} is not closed for another machine: {error}")


def demo_without_listen():
    sh("docker run --detach --name demo --no-healthcheck --read-only --tmpfs /tmp gslb demo")
    until("the demo", lambda: sh("docker exec demo gslbctl explain www.gslb.example --client DE"))
    pid = sh("docker inspect --format '{{.State.Pid}}' demo").strip()
    sockets = lambda: [line.split()[4] for line in sh(f"nsenter -t {pid} -n ss -Hlntu").splitlines()]
    until("the console to listen", lambda: any(socket.endswith(":5314") for socket in sockets()))
    check(all(socket.startswith(("127.", "[::1]")) for socket in sockets()), f"not only loopback: {sockets()}")


def named_volume():
    """A node keeps its state on a named volume, and a new container serves that state."""
    sh("gslbctl cluster init --dir single --name single --node n1=127.0.0.1,listen=0.0.0.0; chown -R 65532 single/n1")
    run = "docker run --read-only --volume data:/var/lib/gslb"
    sh(f"{run} --rm --volume $PWD/single/n1:/secret:ro gslb copy /secret /var/lib/gslb")
    node = f"{run} --detach --name node -p 127.0.0.1:5353:53/udp -p 127.0.0.1:8053:8053 gslb"
    sh(node)
    until("the first change", lambda: sh("gslbctl --context single/ctl.toml apply -f - --wait", TRAFFIC))
    sh(f"docker stop node; docker rm node; {node}")
    until("the health check", lambda: sh("docker inspect --format '{{.State.Health.Status}}' node") == "healthy\n")
    check(query("127.0.0.1", "www.shop.example", 5353) == Outcome.ANSWERED, "the new container has lost the state")


def compose():
    sh(f"mkdir project; cp {manual.ROOT}/deploy/containers/compose.yaml project")
    Path("project/traffic.toml").write_text(TRAFFIC.replace("shop.example", "gslb.example.com"))
    output = sh("cd project\n" + manual.block("docker compose up"))
    check("192.0.2.10" in output, f"dig printed no address:\n{output}")
    for port in [5301, 5302, 5303]:
        check(query("127.0.0.1", "www.gslb.example.com", port) == Outcome.ANSWERED, f"no answer on port {port}")
    start("/var/log/console.log", f"cd project; {manual.line('export GSLB_USER')}; {manual.line('--service-ports')}")
    open_console("/var/log/console.log")


SCENARIOS = [demo, demo_without_listen, named_volume, compose]
