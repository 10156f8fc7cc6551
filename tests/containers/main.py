"""Tests the files in deploy/containers in real Docker and real Kubernetes.

    python3 -B tests/containers/main.py BINARIES [SCENARIO...]

BINARIES is the directory of gslb-node and gslbctl. The tests need root, and the programs that
`cargo verify --containers` puts into target/containers.

The script creates one machine for Docker and then one for Kubernetes, and runs itself on each. It therefore cannot
reach a container engine or a cluster of the host. After a failure, the machines' logs are kept.
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import images
import in_docker
import in_kubernetes
import kubernetes
from machine import SLOWDOWN, Failure, Machine
from manual import ROOT
from members import Members


def passes(scenario, *arguments):
    print(f"{scenario.__name__}:")
    start = time.monotonic()
    try:
        scenario(*arguments)
    except Failure as failure:
        print(f"  FAILED: {failure}")
        return False
    print(f"  ok after {time.monotonic() - start:.0f} s")
    return True


def run_docker(scenarios, archive):
    images.start_docker()
    images.build_gslb()
    images.save_for_kubernetes(archive)
    results = []
    for scenario in scenarios:
        results.append(passes(scenario))
        in_docker.remove_containers()
    return all(results)


def run_kubernetes(scenarios, archive):
    os.environ["GSLBCTL_CONTEXT"] = str(Path("prod/ctl.toml").resolve())
    kubernetes.start_cluster(archive)
    members, results = Members(), []
    for scenario in scenarios:
        if not members.service:
            members.install()
        results.append(passes(scenario, members))
        if not results[-1]:
            members.uninstall()
    return all(results)


MACHINES = {"docker": (run_docker, in_docker.SCENARIOS), "control": (run_kubernetes, in_kubernetes.SCENARIOS)}


def select(machine, names):
    return [scenario for scenario in MACHINES[machine][1] if not names or scenario.__name__ in names]


def set_environment(binaries, directory):
    """Replaces the environment, so that no variable such as DOCKER_HOST, KUBECONFIG or a proxy has an effect."""
    programs = (ROOT / os.environ.get("CARGO_TARGET_DIR", "target")).resolve() / "containers"
    if not (programs / "debian").is_dir():
        sys.exit(f"{programs} lacks the programs; run `cargo verify --containers` first")
    own, usr = directory / "bin", programs / "debian/usr"
    own.mkdir()
    # Copy the binaries, because a build may replace them while the tests run.
    for name in ["gslb-node", "gslbctl"]:
        shutil.copy(binaries / name, own)
    for name in ["iptables", "ip6tables"]:
        for suffix in ["", "-save", "-restore"]:
            (own / f"{name}{suffix}").symlink_to(usr / "sbin/xtables-nft-multi")
    libraries = next(usr.glob("lib/*/xtables")).parent
    path = [own, usr / "bin", usr / "sbin", programs / "debian/bin", programs / "conda/bin"]
    os.environ.clear()
    os.environ.update(
        PATH=":".join(map(str, [*path, "/usr/sbin", "/usr/bin", "/sbin", "/bin"])),
        LD_LIBRARY_PATH=str(libraries),
        XTABLES_LIBDIR=str(libraries / "xtables"),
        GSLB_TEST_SLOWDOWN=str(SLOWDOWN),
    )


def main(binaries, names):
    known = [scenario.__name__ for machine in MACHINES for scenario in select(machine, [])]
    if not set(names) <= set(known):
        sys.exit(f"the scenarios are: {' '.join(known)}")
    if os.geteuid() != 0:
        sys.exit("the container tests need root")
    directory = Path(tempfile.mkdtemp(prefix="gslb-containers-"))
    set_environment(binaries, directory)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    passed, archive = True, directory / "images.tar"
    # The Docker machine always runs, because it builds the images.
    for name in MACHINES:
        if name != "docker" and not (select(name, names) and archive.exists()):
            continue
        with Machine(name, directory) as machine:
            script = [sys.executable, "-Bu", Path(__file__).resolve(), "--on", name, archive, *names]
            passed &= subprocess.run([*machine.prefix, *script]).returncode == 0
    archive.unlink(missing_ok=True)
    for path in [directory / "bin", *directory.glob("*/lib"), *directory.glob("*/home/*/lib")]:
        shutil.rmtree(path)
    if passed:
        shutil.rmtree(directory)
    else:
        print(f"the logs are in {directory}/*/log")
    return passed


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["--on", machine, archive, *names]:
            sys.exit(not MACHINES[machine][0](select(machine, names), archive))
        case [binaries, *names] if not binaries.startswith("-"):
            sys.exit(not main(Path(binaries), names))
        case _:
            sys.exit(__doc__)
