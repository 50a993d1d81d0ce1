#!/usr/bin/env python3
"""Makes an installed tree relocatable: the libraries that bin/kraken needs go to lib/kraken, and are looked for there.

usage: bundle.py [--sysroot ARM64_ROOT] PREFIX       PREFIX/bin/kraken exists; patchelf(1) is installed

The result runs on glibc 2.34 or later. glibc stays the host's, because it belongs to the kernel and the name service there.
bundle.py --host-libraries PREFIX prints the files that are left out.
"""
import argparse
import glob
import os
import platform
import re
import shutil
import subprocess
from pathlib import Path

GLIBC = re.compile(r"^(ld-linux.*|lib(c|m|dl|rt|pthread|resolv))\.so\.\d+$")
GLIBC_MINOR_MAX = 34
COMPAT = "libkraken-compat.so"
COMPAT_SYMBOLS = {"arc4random_buf"}
# These come from the compiler, and all other libraries from Debian. The host's libgcc_s would not do: std::format needs GCC 13's.
GCC_LIBRARIES = ("libstdc++.so.6", "libgcc_s.so.1")


def cpu(sysroot: str) -> str:
    return "aarch64" if sysroot else platform.machine()


def libraries(prefix: str, sysroot: str) -> dict[str, str]:
    """Name and path of every library that the loader takes for PREFIX/bin/kraken, here or in the sysroot."""
    binary = os.path.join(prefix, "bin", "kraken")
    # What is bundled already comes first. Debian's libraries come before any that this host has registered with the loader.
    search = f"LD_LIBRARY_PATH={os.path.abspath(prefix)}/lib/kraken:/lib/{cpu(sysroot)}-linux-gnu"
    trace = ["qemu-aarch64", "-L", sysroot, "-E", search, "-E", "LD_TRACE_LOADED_OBJECTS=1"] if sysroot else ["env", search, "ldd"]
    said = subprocess.run([*trace, binary], check=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
    missing = re.findall(r"(\S+) => not found", said)
    if missing:
        raise SystemExit(f"bundle.py: {binary} needs {', '.join(missing)}, which this host lacks; run scripts/setup")
    too_new = sorted(set(re.findall(r"version `(\S+)' not found", said)))
    if too_new:
        raise SystemExit(f"bundle.py: {binary} needs {', '.join(too_new)}, which the bundled libraries lack; put the g++ that built it on PATH")
    return {os.path.basename(name): path for name, path in re.findall(r"^\s*(\S+)(?: => (\S+))? \(0x", said, re.MULTILINE) if path} | {
        os.path.basename(path): path for path in re.findall(r"^\s*(/\S+) \(0x", said, re.MULTILINE)}


def lower_glibc(path: str) -> bool:
    """Drops the file's need for a newer glibc. Returns whether it needs COMPAT instead."""
    symbols = subprocess.check_output(["readelf", "--wide", "--dyn-syms", path], text=True)
    newer = {name for name, minor in re.findall(r"UND (\w+)@GLIBC_2\.(\d+)", symbols) if int(minor) > GLIBC_MINOR_MAX}
    if lacking := ", ".join(sorted(newer - COMPAT_SYMBOLS)):
        raise SystemExit(f"bundle.py: {path} needs {lacking}, which glibc 2.{GLIBC_MINOR_MAX} lacks; add it to glibc_compat.c and COMPAT_SYMBOLS")
    if not newer:
        return False
    # The loader checks each required version, used or not. Those that are too new become copies of the oldest.
    needs = subprocess.check_output(["readelf", "--version-info", path], text=True, env={**os.environ, "LC_ALL": "C"}).partition("Version needs section")[2]
    section = int(re.findall(r"Offset: (\w+)", needs)[0], 16)
    of_libc = needs.partition("File: libc.so.6")[2].partition("File:")[0]
    entries = sorted((int(minor), section + int(offset, 16)) for offset, minor in re.findall(r"(\w+): +Name: GLIBC_2\.(\d+)", of_libc))
    with open(path, "r+b") as file:
        for minor, offset in entries:
            for field in (0, 8) if minor > GLIBC_MINOR_MAX else ():  # vna_hash and vna_name
                os.pwrite(file.fileno(), os.pread(file.fileno(), 4, entries[0][1] + field), offset + field)
    for name in sorted(newer):
        subprocess.run(["patchelf", "--clear-symbol-version", name, path], check=True)
    return True


def relocate(path: str, search_path: str) -> None:
    if lower_glibc(path):
        subprocess.run(["patchelf", "--add-needed", COMPAT, path], check=True)
    subprocess.run(["patchelf", "--set-rpath", search_path, path], check=True)


def library_owners(sysroot: str) -> dict[str, str]:
    """The Debian package of each library, by file name."""
    owners: dict[str, str] = {}
    for listing in glob.glob(f"{sysroot}/var/lib/dpkg/info/*.list"):
        with open(listing, encoding="utf-8", errors="replace") as file:
            names = re.findall(r"^(?:/usr)?/lib/\w+-linux-gnu/(.+)", file.read(), re.MULTILINE)
        owners |= dict.fromkeys(names, os.path.basename(listing).removesuffix(".list").partition(":")[0])
    return owners


def debian_file(link: str, owners: dict[str, str]) -> str:
    """Where Debian points the link. ldconfig repoints it to a newer file that someone has put beside Debian's."""
    for path in map(os.path.realpath, [link, *sorted(glob.glob(f"{link}.*"))]):
        if os.path.basename(path) in owners:
            return path
    raise SystemExit(f"bundle.py: {link} is from no Debian package; build in a container with packaging/Containerfile")


def copy_gcc_libraries(folder: str, copyrights: str, sysroot: str) -> None:
    """Debian's C++ libraries load these copies too, since a newer libstdc++ serves programs that were built for an older one."""
    for name in GCC_LIBRARIES:
        if sysroot:
            original = f"{sysroot}/usr/lib/aarch64-linux-gnu/{name}"
        else:
            original = subprocess.check_output(["g++", f"-print-file-name={name}"], text=True).strip()
        copy = os.path.join(folder, name)
        subprocess.run([f"{cpu(sysroot)}-linux-gnu-strip", "--strip-unneeded", "--remove-section=.comment", "-o", copy, original], check=True)
        os.chmod(copy, 0o644)
        relocate(copy, "$ORIGIN")
    texts = (Path(__file__).with_name("gcc.copyright"), Path("/usr/share/common-licenses/GPL-3"))
    Path(copyrights, "gcc").write_bytes(b"\n".join(path.read_bytes() for path in texts))


def bundle(prefix: str, sysroot: str) -> None:
    binary = os.path.join(prefix, "bin", "kraken")
    folder = os.path.join(prefix, "lib", "kraken")
    copyrights = os.path.join(prefix, "share", "doc", "kraken", "libraries")
    owners = library_owners(sysroot)
    os.makedirs(folder, exist_ok=True)
    os.makedirs(copyrights, exist_ok=True)
    copy_gcc_libraries(folder, copyrights, sysroot)
    # Before the trace, so that a run path to the compiler's directory cannot lead the loader there.
    relocate(binary, "$ORIGIN/../lib/kraken")
    source, compat = os.path.join(os.path.dirname(__file__), "glibc_compat.c"), os.path.join(folder, COMPAT)
    compiler = ["clang-22", "--target=aarch64-linux-gnu", f"--sysroot={sysroot}"] if sysroot else ["gcc"]
    subprocess.run([*compiler, "-shared", "-fPIC", "-O2", "-s", "-Wl,-z,relro,-z,now", "-o", compat, source], check=True)
    os.chmod(compat, 0o644)
    relocate(compat, "$ORIGIN")
    for name, path in sorted(libraries(prefix, sysroot).items()):
        if GLIBC.match(name) or name in (*GCC_LIBRARIES, COMPAT):
            continue
        original, copy = debian_file(sysroot + path, owners), os.path.join(folder, name)
        owner = owners[os.path.basename(original)]
        shutil.copyfile(f"{sysroot}/usr/share/doc/{owner}/copyright", os.path.join(copyrights, owner))
        shutil.copyfile(original, copy)
        os.chmod(copy, 0o644)
        relocate(copy, "$ORIGIN")


def main() -> None:
    parser = argparse.ArgumentParser(usage=argparse.SUPPRESS, description=__doc__)
    parser.add_argument("--host-libraries", action="store_true")
    parser.add_argument("--sysroot", default="")
    parser.add_argument("prefix")
    options = parser.parse_args()
    if options.host_libraries:
        for name, path in sorted(libraries(options.prefix, options.sysroot).items()):
            if GLIBC.match(name):
                print(path)
    else:
        bundle(options.prefix, options.sysroot)


if __name__ == "__main__":
    main()
