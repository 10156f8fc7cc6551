"""Runs programs on simulated machines, which leave the host unchanged.

A machine has its own namespaces and cgroup, a read-only /sys and /proc/sys, and private copies of the directories that
container programs write to. Its network has no route to the host. A machine can contain further machines.
"""

import os
import subprocess
import time
from pathlib import Path

SLOWDOWN = int(os.environ.get("GSLB_TEST_SLOWDOWN", "1"))

# The machine ends when its standard input closes, so it cannot outlive the test.
BOOT = """
hostname $NAME; ip link set lo up
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
umount -Rl /sys; mount -t sysfs sysfs /sys; mount -o remount,bind,ro /sys
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs none /run
mount --bind $S/lib /var/lib; mount --bind $S/log /var/log; mount --bind $S/opt /opt
mount -t overlay overlay -o lowerdir=/etc,upperdir=$S/etc,workdir=$S/work /etc
rm -f /etc/resolv.conf /etc/hosts; echo nameserver 127.0.0.1 >/etc/resolv.conf; echo 127.0.0.1 localhost >/etc/hosts
mount --make-rshared /
echo booted
exec tini-static -- cat
"""


class Failure(Exception):
    """A check that failed."""


def check(condition, message):
    if not condition:
        raise Failure(message)


def attempt(script, stdin="", prefix=(), timeout_s=300):
    """Runs a Bash script, and returns its result. The first failing command ends the script."""
    command = [*prefix, "bash", "-e", "-o", "pipefail", "-O", "expand_aliases", "-c", script]
    try:
        return subprocess.run(command, input=stdin, text=True, capture_output=True, timeout=timeout_s * SLOWDOWN)
    except subprocess.TimeoutExpired as error:
        return subprocess.CompletedProcess(command, 124, (error.stdout or b"").decode(), "timed out")


def sh(script, stdin="", prefix=(), timeout_s=300):
    """Runs a Bash script that must succeed, and returns its output."""
    result = attempt(script, stdin, prefix, timeout_s)
    check(result.returncode == 0, f"exit code {result.returncode} from: {script}\n{result.stdout}{result.stderr}")
    return result.stdout


def start(log, script, prefix=()):
    """Starts a script in the background, with its output in the file `log`."""
    with open(log, "w") as file:
        return subprocess.Popen([*prefix, "bash", "-ec", script], stdin=subprocess.DEVNULL, stdout=file, stderr=file)


def until(what, condition, timeout_s=240):
    """Polls `condition` until it returns a true value, and returns that value. A `Failure` counts as false."""
    deadline, last = time.monotonic() + timeout_s * SLOWDOWN, ""
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
        except Failure as failure:
            last = f": {failure}"
        time.sleep(0.5)
    raise Failure(f"timed out waiting for {what}{last}")


class Machine:
    def __init__(self, name, parent_directory):
        self.name, self.directory = name, Path(parent_directory).resolve() / name
        for part in ["lib", "log", "opt", "etc", "work", "home"]:
            (self.directory / part).mkdir(parents=True)
        mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
        roots = [fields[1] for fields in mounts if fields[2] == "cgroup2"]
        check(roots, "no cgroup2 file system is mounted")
        self.cgroup = Path(roots[-1]) / f"gslb-test-{os.getpid()}-{name}"
        self.cgroup.mkdir()
        join = ["sh", "-ec", f'echo $$ >{self.cgroup}/cgroup.procs; exec "$@"', "-"]
        self.process = subprocess.Popen(
            [*join, "unshare", "-nmpuiCf", "--mount-proc", "sh", "-ec", BOOT],
            env={**os.environ, "NAME": name, "S": str(self.directory)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,
        )
        if self.process.stdout.readline() != b"booted\n":
            self.stop()
            raise Failure(f"the machine {name} did not boot")
        self.pid = int(sh(f"pgrep -P {self.process.pid}"))
        home = self.directory / "home"
        self.prefix = [*join, "nsenter", "-t", str(self.pid), *"-n -m -p -u -i -C".split()]
        self.prefix += ["env", "-C", str(home), f"HOME={home}"]

    def sh(self, script, stdin=""):
        return sh(script, stdin, self.prefix)

    def attempt(self, script):
        return attempt(script, prefix=self.prefix)

    def start(self, name, script):
        return start(self.directory / f"log/{name}.log", script, self.prefix)

    def connect(self, address):
        """Connects the machine to the bridge of `create_network`."""
        sh(f"ip link add {self.name} type veth peer name eth0 netns {self.pid}")
        sh(f"ip link set {self.name} master lan up")
        self.sh(f"ip address add {address}/24 dev eth0; ip link set eth0 up")

    def stop(self):
        """Ends all processes of the machine, and removes its cgroups."""
        self.process.stdin.close()
        self.process.wait()
        until("the cgroups to be empty", lambda: not sh(f"find {self.cgroup} -depth -type d -delete"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


GATEWAY = "198.18.0.1"


def create_network():
    """Creates a bridge on the current machine, which has the address `GATEWAY` there."""
    sh(f"ip link add lan type bridge; ip address add {GATEWAY}/24 dev lan; ip link set lan up")
