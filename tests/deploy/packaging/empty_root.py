"""Folders that are a whole system to what runs in them (chroot), made of files of this host, so that nothing is fetched."""
import os
import re
import shutil
import subprocess
from collections.abc import Iterable
from typing import Any

STATUS = "/var/lib/dpkg/status"
INFO = "/var/lib/dpkg/info"


class Root:
    def __init__(self, folder: str) -> None:
        self.folder = folder
        for name in ("proc", "dev", "tmp", "run", "etc", "var/tmp"):
            os.makedirs(self.path(name), exist_ok=True)
        os.chmod(self.path("tmp"), 0o1777)
        subprocess.run(["mount", "-t", "proc", "proc", self.path("proc")], check=True)
        subprocess.run(["mount", "--rbind", "/dev", self.path("dev")], check=True)

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name.lstrip("/"))

    def start(self, *words: str, user: int = 0, **more: Any) -> subprocess.Popen[str]:
        return subprocess.Popen(["chroot", f"--userspec={user}:{user}", self.folder, *words], text=True,
                                env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}, **more)

    def run(self, *words: str, code: int = 0) -> str:
        """What it printed, both streams; `code` is the exit code that is expected."""
        process = self.start(*words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        said, _ = process.communicate(timeout=300)
        assert process.returncode == code, f"{' '.join(words)}: exit code {process.returncode}\n{said}"
        return said


class Packages:
    """What dpkg has installed on this host."""

    def __init__(self) -> None:
        self.entries: dict[str, str] = {}
        self.provided: dict[str, str] = {}
        with open(STATUS, encoding="utf-8") as file:
            for entry in file.read().split("\n\n"):
                name = self.field(entry, "Package")
                if not name or "Status: install ok installed" not in entry:
                    continue
                self.entries[name] = entry
                for other in self.names(self.field(entry, "Provides")):
                    self.provided.setdefault(other[0], name)

    @staticmethod
    def field(entry: str, name: str) -> str:
        found = re.search(rf"^{name}: (.*)$", entry, re.MULTILINE)
        return found.group(1) if found else ""

    @staticmethod
    def names(relations: str) -> list[list[str]]:
        """The names of each relation, alternatives together."""
        return [[re.split(r"[ :(]", other.strip())[0] for other in relation.split("|")] for relation in relations.split(",") if relation.strip()]

    def with_dependencies(self, wanted: Iterable[str]) -> set[str]:
        found: set[str] = set()
        open_names = [*wanted]
        while open_names:
            name = open_names.pop()
            name = name if name in self.entries else self.provided[name]
            if name in found:
                continue
            found.add(name)
            for kind in ("Depends", "Pre-Depends"):
                for others in self.names(self.field(self.entries[name], kind)):
                    open_names.append(next(other for other in others if other in self.entries or other in self.provided))
        return found

    def essential(self) -> list[str]:
        return [name for name, entry in self.entries.items() if self.field(entry, "Essential") == "yes"]

    def depends_of(self, deb: str) -> list[str]:
        """Names that a package file depends on; of alternatives the one that is installed."""
        said = subprocess.run(["dpkg-deb", "-f", deb, "Depends"], check=True, stdout=subprocess.PIPE, text=True).stdout
        return [next(other for other in others if other in self.entries or other in self.provided) for others in self.names(said)]


def debian_root(folder: str, packages: Packages, wanted: Iterable[str]) -> Root:
    """Debian's essential packages, `wanted`, and what these depend on: nothing else of this host."""
    names = packages.with_dependencies([*packages.essential(), *wanted])
    for name in ("bin", "sbin", "lib", "lib64"):
        os.makedirs(os.path.join(folder, "usr", name))
        os.symlink(f"usr/{name}", os.path.join(folder, name))
    info = os.path.join(folder, INFO.lstrip("/"))
    os.makedirs(info)
    files = []
    for found in os.scandir(INFO):
        if found.name.rsplit(".", 1)[0].split(":")[0] not in names:
            continue
        shutil.copyfile(found.path, os.path.join(info, found.name))
        if found.name.endswith(".list"):
            with open(found.path, encoding="utf-8") as file:
                files += [line for line in file.read().splitlines() if not re.match(r"/usr/share/(doc|man|locale|info)/", line)]
    for path in files:
        if os.path.isdir(path) and not os.path.islink(path):
            os.makedirs(os.path.join(folder, path.lstrip("/")), exist_ok=True)
    listed = "\n".join(path.lstrip("/") for path in files if os.path.lexists(path) and (os.path.islink(path) or not os.path.isdir(path)))
    packed = subprocess.Popen(["tar", "-C", "/", "--no-recursion", "-T", "-", "-c"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    unpacked = subprocess.Popen(["tar", "-C", folder, "--keep-directory-symlink", "-x"], stdin=packed.stdout)
    assert packed.stdin is not None
    packed.stdin.write(listed.encode())
    packed.stdin.close()
    assert unpacked.wait() == 0 and packed.wait() == 0
    with open(os.path.join(folder, STATUS.lstrip("/")), "w", encoding="utf-8") as file:
        file.write("\n\n".join(packages.entries[name].strip("\n") for name in sorted(names)) + "\n")
    for name in ("updates", "triggers", "parts"):
        os.makedirs(os.path.join(folder, "var/lib/dpkg", name), exist_ok=True)
    for name in ("passwd", "group"):
        shutil.copyfile(f"/usr/share/base-passwd/{name}.master", os.path.join(folder, "etc", name))
    subprocess.run(["ldconfig", "-r", folder], check=True)
    return Root(folder)
