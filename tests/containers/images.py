"""Starts Docker, and builds the images without a registry."""

import re
import shutil
from pathlib import Path

from machine import check, sh, start, until
from manual import ROOT

PAUSE = "localhost/pause:1"


def start_docker():
    plugins = Path.home() / ".docker/cli-plugins"
    plugins.mkdir(parents=True)
    (plugins / "docker-compose").symlink_to(shutil.which("docker-compose"))
    start("/var/log/dockerd.log", "exec dockerd --exec-opt native.cgroupdriver=cgroupfs --dns 172.17.0.1")
    until("Docker", lambda: sh("docker info"))


def add_program(name, root):
    """Copies a program without its symbols, and the libraries that it needs."""
    path = shutil.which(name)
    sh(f"install -D -s {path} {root}/usr/bin/{name}")
    for library in re.findall(r"(/\S+) \(0x", sh(f"env -u LD_LIBRARY_PATH ldd {path} || true")):
        sh(f"install -D {library} {root}{library}")


def build_gslb():
    """Builds the image `gslb` from the Dockerfile.

    The first stage needs the Rust image. The binary under test replaces the compilation, and the stage's other
    commands run on this machine. The last stage is unchanged.
    """
    text = (ROOT / "deploy/containers/Dockerfile").read_text()
    first, separator, last = text.partition("\nFROM scratch\n")
    check(separator, "the Dockerfile has no stage `FROM scratch`")
    stage = Path("stage").resolve()
    add_program("gslb-node", stage / "image")
    outputs = "|".join(re.findall(r"(?m)^COPY --from=build .*?(/\S+)", last))
    for command in re.findall(r"^RUN (.*)", first.replace("\\\n", ""), re.MULTILINE):
        if "cargo build" not in command:
            sh(f"cd {ROOT}; " + re.sub(f" ({outputs})", rf" {stage}\1", command))
    Path("context").mkdir()
    Path("context/Dockerfile").write_text(f"FROM scratch AS build\nADD stage.tar /{separator}{last}")
    sh("tar -C stage -cf context/stage.tar .; docker build -t gslb context; rm -r stage context")


def save_for_kubernetes(archive):
    """Saves the image under the name in the manifests, and the pause image, which also has BusyBox for web servers."""
    for name in ["catatonit", "busybox"]:
        add_program(name, "pause")
    sh(f"""tar -C pause -c . | docker import -c 'ENTRYPOINT ["/usr/bin/catatonit", "-P"]' - {PAUSE}""")
    name = re.search(r"image: (\S+)", (ROOT / "deploy/containers/kubernetes-members.yaml").read_text())[1]
    sh(f"docker tag gslb {name}; docker save -o {archive} {name} {PAUSE}")
