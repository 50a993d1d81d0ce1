#!/usr/bin/env python3
"""Runs a command beside an S3 server: s3.py -- COMMAND..

KRAKEN_TEST_S3_ENDPOINT, _BUCKET and _REGION tell the command where it is, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY let it in. The exit
code is the command's. The server is that of the unit tests, and keeps everything in memory; Python's pip installs it once."""

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

SERVER = Path(__file__).resolve().parents[2] / "unit" / "storage" / "backend" / "s3_server.py"
REGION = "eu-central-1"  # as the server has it


def main() -> int:
    if sys.argv[1:2] != ["--"] or len(sys.argv) < 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        ready = Path(folder) / "ready"
        # It ends when its input does, and so with this process, however that ends.
        with subprocess.Popen([sys.executable, str(SERVER), str(ready)], stdin=subprocess.PIPE) as server:
            while not ready.exists():
                if server.poll() is not None:
                    sys.exit("s3.py: the server does not start; why is said above")
                time.sleep(0.05)
            endpoint, bucket, key, secret = ready.read_text(encoding="utf-8").split()
            names = {"KRAKEN_TEST_S3_ENDPOINT": endpoint, "KRAKEN_TEST_S3_BUCKET": bucket, "KRAKEN_TEST_S3_REGION": REGION}
            login = {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret}
            return subprocess.run(sys.argv[2:], check=False, env={**os.environ, **names, **login}).returncode


if __name__ == "__main__":
    sys.exit(main())
