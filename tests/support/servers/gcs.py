#!/usr/bin/env python3
"""Runs a command against fake-gcs-server, another program that speaks like Google Cloud Storage: gcs.py -- COMMAND ..

The server is on a free port of 127.0.0.1, keeps everything in memory and ends with the command, whose exit code is this script's. The
command finds it by KRAKEN_TEST_GCS_ENDPOINT and KRAKEN_TEST_GCS_BUCKET. It is built from its source by Go, once, which takes some minutes."""

import argparse
import fcntl
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

MODULE = "github.com/fsouza/fake-gcs-server"
VERSION = "v1.56.1"
BUCKET = "kraken"
STARTS_WITHIN = 30.0  # seconds
# Straight to this machine, whatever proxy the environment names.
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def installed() -> Path:
    """The server's program."""
    folder = Path(__file__).resolve().parents[3] / "build" / "go" / f"fake-gcs-server-{VERSION}"
    folder.mkdir(parents=True, exist_ok=True)
    program = folder / "fake-gcs-server"
    with open(folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            if shutil.which("go") is None:
                sys.exit("gcs.py: building fake-gcs-server needs Go: https://go.dev/doc/install")
            subprocess.run(["go", "install", f"{MODULE}@{VERSION}"], check=True, stdout=sys.stderr, env={**os.environ, "GOBIN": str(folder)})
    return program


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def make_bucket(endpoint: str, server: subprocess.Popen[bytes]) -> None:
    """As soon as the server answers."""
    request = urllib.request.Request(f"{endpoint}/storage/v1/b?project=test", json.dumps({"name": BUCKET}).encode(), {"Content-Type": "application/json"})
    deadline = time.monotonic() + STARTS_WITHIN
    while server.poll() is None and time.monotonic() < deadline:
        try:
            with OPENER.open(request, timeout=5):
                return
        except urllib.error.HTTPError as error:
            sys.exit(f"gcs.py: the server makes no bucket: {error}")
        except OSError:
            time.sleep(0.05)
    sys.exit("gcs.py: the server does not start; why is said above")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("command", nargs="+", help="what to run, after --")
    command = parser.parse_args().command
    program = installed()
    with tempfile.TemporaryDirectory() as folder:
        port = free_port()
        # It ends with this script, however that ends.
        words = ["setpriv", "--pdeathsig", "KILL", program, "-log-level", "error", "-backend", "memory"]
        words += ["-scheme", "http", "-host", "127.0.0.1", "-port", str(port), "-public-host", f"127.0.0.1:{port}"]
        server = subprocess.Popen(words, cwd=folder, stdout=sys.stderr)
        try:
            endpoint = f"http://127.0.0.1:{port}"
            make_bucket(endpoint, server)
            names = {"KRAKEN_TEST_GCS_ENDPOINT": endpoint, "KRAKEN_TEST_GCS_BUCKET": BUCKET}
            return subprocess.run(command, check=False, env={**os.environ, **names}).returncode
        finally:
            server.kill()
            server.wait()


if __name__ == "__main__":
    sys.exit(main())
