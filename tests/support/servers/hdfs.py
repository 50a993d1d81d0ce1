#!/usr/bin/env python3
"""Runs a command beside an HDFS of Hadoop's own: hdfs.py -- COMMAND...

KRAKEN_TEST_HDFS and KRAKEN_TEST_HDFS_USER tell the command where it is. The exit code is the command's. It needs Java
25 and Maven; Hadoop comes from Maven Central into the folder
`build`, once for all runs."""

import fcntl
import getpass
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HADOOP = "3.5.0"
JAXB = "2.3.1"  # which Java had until 11
COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies"
STARTS_WITHIN = 120.0

POM = f"""<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>kraken.tests</groupId>
  <artifactId>hdfs</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.hadoop</groupId><artifactId>hadoop-client-minicluster</artifactId><version>{HADOOP}</version></dependency>
    <dependency><groupId>javax.xml.bind</groupId><artifactId>jaxb-api</artifactId><version>{JAXB}</version></dependency>
  </dependencies>
</project>
"""


def install() -> Path:
    """The folder of Hadoop's jars."""
    folder = Path(__file__).resolve().parents[3] / "build" / "java" / f"hadoop-{HADOOP}"
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            (folder / "pom.xml").write_text(POM, encoding="utf-8")
            subprocess.run(["mvn", "--batch-mode", "--quiet", COPY, "-DoutputDirectory=jars"], cwd=folder, check=True, stdout=sys.stderr)
            (folder / "complete").touch()
    return folder / "jars"


def start(jars: Path, folder: Path) -> subprocess.Popen[bytes]:
    """It ends when its input does, and so with this process, however that ends."""
    program = Path(__file__).with_name("MiniHdfs.java")
    with open(folder / "log", "wb") as log:
        server = subprocess.Popen(
            ["java", "-Xmx700m", "-cp", f"{jars}/*", str(program), str(folder)], cwd=folder, stdin=subprocess.PIPE, stdout=log, stderr=subprocess.STDOUT
        )
    until = time.monotonic() + STARTS_WITHIN
    while not (folder / "ready").exists():
        if server.poll() is not None or time.monotonic() > until:
            server.kill()
            sys.exit(f"Hadoop does not start:\n{(folder / 'log').read_text(encoding='utf-8')}")
        time.sleep(0.1)
    return server


def main() -> int:
    if len(sys.argv) < 3 or sys.argv[1] != "--":
        sys.exit(__doc__)
    jars = install()
    with tempfile.TemporaryDirectory(prefix="kraken-hdfs-") as name:
        folder = Path(name)
        server = start(jars, folder)
        namenodes = (folder / "ready").read_text(encoding="utf-8")
        try:
            return subprocess.run(sys.argv[2:], env={**os.environ, "KRAKEN_TEST_HDFS": namenodes, "KRAKEN_TEST_HDFS_USER": getpass.getuser()}, check=False).returncode
        finally:
            server.communicate()  # closes its input


if __name__ == "__main__":
    sys.exit(main())
