"""Each package in a root that has nothing else of this checkout: push, pull, status."""

import contextlib
import glob
import gzip
import hashlib
import io
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator

import pytest

from tests.deploy.packaging.empty_root import Packages, Root, debian_root
from tests.support.harness import ROOT, SLACK

pytestmark = [pytest.mark.full, pytest.mark.needs("lintian", "systemd-nspawn", "skopeo")]
CONFIG = "node:\n  host: 127.0.0.1\nhashstate:\n  127.0.0.1:\n    label: origin0\n    weight: 100\nblobs:\n  reserve: 100MB\n"


def the_only(pattern: str) -> str:
    found = glob.glob(pattern)
    assert len(found) == 1, f"{pattern}: {found}"
    return found[0]


def write(path: str, text: str) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def read(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def write_image(folder: str, content: bytes) -> str:
    """An OCI layout of one layer; the layer's digest."""
    os.makedirs(os.path.join(folder, "blobs", "sha256"))

    def blob(kind: str, body: bytes) -> dict[str, object]:
        digest = hashlib.sha256(body).hexdigest()
        with open(os.path.join(folder, "blobs", "sha256", digest), "wb") as file:
            file.write(body)
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(body)}

    layer = blob("layer.v1.tar", content)
    config = blob("config.v1+json", b"{}")
    manifest = blob("manifest.v1+json", json.dumps({"schemaVersion": 2, "config": config, "layers": [layer]}).encode())
    write(os.path.join(folder, "oci-layout"), '{"imageLayoutVersion": "1.0.0"}')
    write(os.path.join(folder, "index.json"), json.dumps({"schemaVersion": 2, "manifests": [manifest]}))
    return str(layer["digest"]).split(":")[1]


def wait_ready(root: Root, kraken: str) -> str:
    end = time.monotonic() + 60 * SLACK
    while True:
        process = root.start(kraken, "status", "--host", "127.0.0.1", stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        said, _ = process.communicate()
        if process.returncode == 0:
            return said
        assert time.monotonic() < end, said
        time.sleep(0.1)


def push_and_pull(root: Root, kraken: str) -> None:
    """By the binary in `root`, of a node that runs there."""
    content = os.urandom(3_000_000)
    digest = write_image(root.path("tmp/image"), content)
    root.run(kraken, "push", "/tmp/image", "127.0.0.1:15000/test/image:v1")
    root.run(kraken, "pull", "127.0.0.1:15000/test/image:v1", "/tmp/pulled")
    with open(root.path(f"tmp/pulled/blobs/sha256/{digest}"), "rb") as file:
        assert file.read() == content
    for name in ("image", "pulled"):
        shutil.rmtree(root.path(f"tmp/{name}"))


@contextlib.contextmanager
def running(root: Root, *words: str, user: int = 0) -> Iterator[None]:
    """A node, which then stops in order."""
    with open(root.path("tmp/node.log"), "w+", encoding="utf-8") as log:
        process = root.start(*words, user=user, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            yield
            process.send_signal(signal.SIGTERM)
            assert process.wait(60 * SLACK) == 0
        except BaseException:
            log.seek(0)
            print(log.read()[-3000:], flush=True)
            raise
        finally:
            process.kill()


def copy_scripts(root: Root) -> None:
    """What of a checkout `scripts/install --package` is."""
    os.makedirs(root.path("src/scripts"))
    for name in ("install", "lib.sh", "toolchain.sh"):
        shutil.copy(f"{ROOT}/scripts/{name}", root.path(f"src/scripts/{name}"))


def processes_in(root: Root) -> list[str]:
    """Command lines of what runs there."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if os.path.realpath(f"/proc/{pid}/root") == os.path.realpath(root.folder):
                found.append(read(f"/proc/{pid}/cmdline").replace("\0", " "))
    return found


def test_the_debian_package_keeps_the_rules(work: str) -> None:
    deb = the_only(f"{work}/dist/kraken_*.deb")
    found = subprocess.run(["lintian", "--allow-root", "--fail-on", "error,warning", deb],
                           check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert found.returncode == 0, found.stdout
    assert glob.glob(f"{work}/dist/kraken-dbgsym_*.deb"), "dh_strip keeps the debug symbols only of a binary that was linked with --build-id"
    # What the manual lists is what the package asks for.
    listed = re.search(r"<!-- depends -->\n`([^`]*)`", read(os.path.join(ROOT, "docs", "start", "install.md")))
    depends = subprocess.run(["dpkg-deb", "-f", deb, "Depends"], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
    libraries = " ".join(re.split(r"[ |(]", one)[0] for one in depends.split(", ") if one.startswith(("lib", "zlib")))
    assert listed and listed.group(1) == libraries, f"docs/start/install.md should list: {libraries}"


def test_the_units_are_hardened(work: str) -> None:
    for name in ("kraken-node", "kraken-agent", "kraken-unpack"):
        unit = f"{ROOT}/packaging/systemd/{name}.service"
        found = subprocess.run(["systemd-analyze", "security", "--offline=true", "--threshold=20", "--no-pager", unit],
                               check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert found.returncode == 0, found.stdout
        print("  " + found.stdout.strip().splitlines()[-1], flush=True)


def test_the_debian_package_is_installed_upgraded_and_purged(work: str) -> None:
    deb = the_only(f"{work}/dist/kraken_*.deb")
    packages = Packages()
    root = debian_root(f"{work}/debian", packages, ["apt", *packages.depends_of(deb)])
    shutil.copyfile(deb, root.path("tmp/kraken.deb"))
    root.run("dpkg", "-i", "/tmp/kraken.deb")
    assert os.listdir(root.path("etc/kraken")) == [] and processes_in(root) == [], "nothing is configured or started unasked"

    # As a newcomer does it, without the compilation.
    copy_scripts(root)
    print(root.run("/src/scripts/install", "--package", "/tmp/kraken.deb"), flush=True)
    push_and_pull(root, "kraken")

    # An upgrade over an edited configuration.
    with open(root.path("etc/kraken/node.yaml"), "a", encoding="utf-8") as file:
        file.write("# edited\n")
    edited = read(root.path("etc/kraken/node.yaml"))
    unpacked = f"{work}/newer"
    subprocess.run(["dpkg-deb", "-R", deb, unpacked], check=True)
    control = re.sub(r"^Version: .*$", "Version: 99.0", read(f"{unpacked}/DEBIAN/control"), flags=re.MULTILINE)
    write(f"{unpacked}/DEBIAN/control", control)
    subprocess.run(["dpkg-deb", "-Znone", "-b", unpacked, root.path("tmp/newer.deb")], check=True, stdout=subprocess.DEVNULL)
    said = root.run("/src/scripts/install", "--package", "/tmp/newer.deb")
    assert "Upgraded kraken from" in said and "to 99.0" in said, said
    assert read(root.path("etc/kraken/node.yaml")) == edited
    root.run("kraken", "pull", "127.0.0.1:15000/test/image:v1", "/tmp/again")

    # An upgrade names what the next start would refuse, and stops nothing.
    write(root.path("etc/kraken/node.yaml"), edited + "nod: {}\n")
    running = processes_in(root)
    said = root.run("dpkg", "-i", "/tmp/newer.deb")
    assert "unknown key nod" in said and "before kraken-node restarts" in said, said
    assert "was not restarted" in root.run("/src/scripts/install", "--package", "/tmp/newer.deb", code=1)
    assert processes_in(root) == running != []

    said = root.run("apt-get", "purge", "-y", "kraken")
    assert "kept /var/lib/kraken" in said, said
    assert processes_in(root) == [] and not os.path.exists(root.path("etc/kraken"))
    blobs = [name for _, _, names in os.walk(root.path("var/lib/kraken/blobs")) for name in names]
    pulled = os.listdir(root.path("tmp/again/blobs/sha256"))
    assert pulled and all(any(digest in name for name in blobs) for digest in pulled), (pulled, blobs)


def test_install_uses_the_package_of_this_commit(work: str) -> None:
    deb = the_only(f"{work}/dist/kraken_*.deb")
    packages = Packages()
    root = debian_root(f"{work}/checkout", packages, ["apt", "git", *packages.depends_of(deb)])
    copy_scripts(root)
    git = ["git", "-C", root.path("src"), "-c", "user.name=test", "-c", "user.email=test@example.org"]
    for arguments in (["init"], ["add", "."], ["commit", "-m", "Add scripts"]):
        subprocess.run(git + arguments, check=True)
    commit = subprocess.check_output([*git, "rev-parse", "--short=7", "HEAD"], text=True).strip()
    architecture = deb.rpartition("_")[2]
    own = f"src/dist/kraken_0.8.0+git1.{commit}_{architecture}"
    write(root.path(f"src/dist/kraken_0.8.0+git2.0000000_{architecture}"), "another commit's")
    shutil.copyfile(deb, root.path(own))

    assert f"Using /{own}" in root.run("/src/scripts/install", "--no-start")
    version, built_from = re.match(r"kraken (\S+) \(commit (\w+)", root.run("kraken", "version")).groups()
    assert re.match(rf"{version}\+git\d+\.{built_from}", root.run("dpkg-query", "-W", "-f", "${Version}", "kraken"))

    with open(root.path("src/scripts/install"), "a", encoding="utf-8") as file:
        file.write("# edited\n")
    assert root.run("bash", "-c", "source /src/scripts/lib.sh; package_of_commit") == "", "the package lacks uncommitted changes"


# What an operator types on a host with systemd. The host's exit code is the script's.
UNDER_SYSTEMD = """#!/bin/bash
set -eux
/src/scripts/install --package /src/kraken.deb
[ "$(systemctl show -P StatusText kraken-node)" = ready ]
printf 'agent:\\n  host: 127.0.0.2\\ncluster:\\n  hosts: [127.0.0.1]\\nstore:\\n  reserve: 100MB\\n' >/etc/kraken/agent.yaml
systemctl enable --now kraken-agent
kraken pull 127.0.0.2:16000/kraken/installed:v1 /tmp/pulled
# A reload changes what runs and ends nothing.
running=$(systemctl show -P MainPID kraken-node kraken-agent)
printf 'log:\\n  level: debug\\n' | tee -a /etc/kraken/node.yaml >>/etc/kraken/agent.yaml
systemctl reload kraken-node kraken-agent
for unit in kraken-node kraken-agent; do
  timeout 20 sh -c "until journalctl -u $unit | grep 'config.reloaded changed=.log.level'; do sleep 0.2; done"
done
[ "$(systemctl show -P MainPID kraken-node kraken-agent)" = "$running" ]
# An upgrade leaves what runs alone.
before=$(systemctl show -P MainPID kraken-node kraken-agent)
dpkg -i /src/kraken.deb
[ "$(systemctl show -P MainPID kraken-node kraken-agent)" = "$before" ]
# What a start cannot mend is not tried again and again.
echo 'nod: {}' >/etc/kraken/node.yaml
if systemctl restart kraken-node; then exit 1; fi
[ "$(systemctl show -P ExecMainStatus -P SubState -P NRestarts kraken-node | tr '\\n' ' ')" = '0 3 failed ' ]
apt-get purge -y kraken
[ "$(systemctl is-active kraken-agent)" = inactive ]
[ -d /var/lib/kraken/blobs ]
"""
UNIT = """[Unit]
SuccessAction=exit
FailureAction=exit
SuccessActionExitStatus=0
FailureActionExitStatus=1

[Service]
Type=oneshot
ExecStart=/src/operator
StandardOutput=append:/said
StandardError=inherit
"""


def test_the_services_run_under_systemd(work: str) -> None:
    deb = the_only(f"{work}/dist/kraken_*.deb")
    packages = Packages()
    root = debian_root(f"{work}/systemd", packages, ["apt", "systemd", "dbus", *packages.depends_of(deb)])
    subprocess.run(["umount", "--recursive", root.path("proc"), root.path("dev")], check=True)  # systemd-nspawn brings its own
    copy_scripts(root)
    shutil.copyfile(deb, root.path("src/kraken.deb"))
    write(root.path("src/operator"), UNDER_SYSTEMD)
    os.chmod(root.path("src/operator"), 0o755)
    write(root.path("etc/systemd/system/operator.service"), UNIT)
    write(root.path("etc/machine-id"), "0123456789abcdef0123456789abcdef\n")  # a host without one is asked for its time zone first
    for name in ("systemd-networkd", "systemd-networkd-wait-online"):  # there is no network to wait for
        os.symlink("/dev/null", root.path(f"etc/systemd/system/{name}.service"))
    with open(f"{work}/console", "wb") as console:
        booted = subprocess.run(["timeout", str(120 * SLACK), "systemd-nspawn", "--directory", root.folder, "--private-network", "--register=no",
                                 "--keep-unit", "/lib/systemd/systemd", "--unit=operator.service"],
                                check=False, stdin=subprocess.DEVNULL, stdout=console, stderr=console)
    with open(root.path("said") if os.path.exists(root.path("said")) else f"{work}/console", encoding="utf-8", errors="replace") as file:
        assert booted.returncode == 0, file.read()


def test_the_tarball_runs_wherever_it_is_put(work: str) -> None:
    folder = f"{work}/glibc"
    with tarfile.open(the_only(f"{work}/dist/*.tar.gz")) as tar:
        tar.extractall(folder, filter="fully_trusted")
    top = the_only(f"{folder}/kraken-*")
    host = subprocess.run([sys.executable, f"{ROOT}/packaging/bundle.py", "--host-libraries", top], check=True, stdout=subprocess.PIPE, text=True).stdout
    assert not re.search(r"libstdc|libgcc", host), "this host's copies would hide that the package lacks them"
    assert "GCC RUNTIME LIBRARY EXCEPTION" in read(f"{top}/share/doc/kraken/libraries/gcc")
    assert os.path.getsize(f"{top}/lib/kraken/libstdc++.so.6") < 5_000_000, "it is stripped"
    for path in host.split():
        os.makedirs(os.path.dirname(folder + path), exist_ok=True)
        shutil.copyfile(path, folder + path)
        os.chmod(folder + path, 0o755)
    for path in (f"{top}/bin/kraken", *glob.glob(f"{top}/lib/kraken/*")):
        needs = subprocess.check_output(["readelf", "--version-info", path], text=True).partition("Version needs")[2]
        assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", needs)), default=0) <= 34, path
    os.makedirs(f"{folder}/srv/somewhere")
    os.rename(top, f"{folder}/srv/somewhere/else")
    root = Root(folder)
    kraken = "/srv/somewhere/else/bin/kraken"
    write(root.path("etc/node.yaml"), CONFIG)
    os.makedirs(root.path("var/lib/kraken"))
    with running(root, kraken, "node", "--config", "/etc/node.yaml"):
        assert "origin0" in wait_ready(root, kraken)
        push_and_pull(root, kraken)


def test_the_image_is_one_and_runs(work: str) -> None:
    layout = the_only(f"{work}/dist/*.oci")
    subprocess.run(["skopeo", "inspect", f"oci:{layout}"], check=True, stdout=subprocess.DEVNULL)
    subprocess.run([f"{ROOT}/scripts/package", "image", "--as-built", "--to", f"{work}/again"], check=True, stderr=subprocess.DEVNULL)
    assert read(f"{layout}/index.json") == read(the_only(f"{work}/again/*.oci") + "/index.json"), "the same build gives the same image"

    def blob(descriptor: dict[str, str]) -> bytes:
        with open(os.path.join(layout, "blobs", descriptor["digest"].replace(":", "/")), "rb") as file:
            return file.read()

    manifest = json.loads(blob(json.loads(read(f"{layout}/index.json"))["manifests"][0]))
    settings = json.loads(blob(manifest["config"]))["config"]
    folder = f"{work}/image"
    with tarfile.open(fileobj=io.BytesIO(gzip.decompress(blob(manifest["layers"][0])))) as tar:
        tar.extractall(folder, numeric_owner=True, filter="fully_trusted")
    root = Root(folder)
    write(root.path("etc/kraken/node.yaml"), CONFIG)  # as a mount would
    openssl_directory = subprocess.check_output(["/usr/bin/openssl", "version", "-d"], text=True).split('"')[1]
    assert read(root.path(f"{openssl_directory}/cert.pem")).count("BEGIN CERTIFICATE") > 100
    health_check = settings["Healthcheck"]["Test"][1:]
    root.run(*health_check, code=4)
    with running(root, *settings["Entrypoint"], *settings["Cmd"], user=int(settings["User"].split(":")[0])):
        assert "origin0" in wait_ready(root, settings["Entrypoint"][0])
        push_and_pull(root, settings["Entrypoint"][0])
        root.run(*health_check, "--wait", "30")


def test_bash_completes_what_the_binary_takes(work: str) -> None:
    script = f"""source {work}/completion
        try() {{ COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _kraken; echo "${{COMPREPLY[*]}}"; }}
        try kraken sta; try kraken status --ho; try kraken status -o ""; try kraken config ch; try kraken node --config /etc"""
    with open(f"{work}/completion", "w", encoding="utf-8") as file:
        subprocess.run([f"{ROOT}/build/release/tools/kraken", "completion"], check=True, stdout=file)
    said = subprocess.run(["bash", "-c", script], check=True, stdout=subprocess.PIPE, text=True).stdout
    assert said.splitlines() == ["status", "--host", "table json", "check", ""], said
