"""Locates the programs and LD_PRELOAD shims that CMake builds."""

import os
from pathlib import Path

from tests.support.harness.prerequisites import require


class Artifact:
    """An attribute of Tools that holds the absolute path of the CMake target with the same name."""

    def __init__(self, path: str) -> None:
        self.path = path

    def __set_name__(self, owner: type, name: str) -> None:
        self.target = name

    def __get__(self, tools: Tools, owner: type) -> str:
        path = tools.build / self.path
        require(path.exists(), f"{path} is missing; build the target {self.target}")
        return str(path)


class Tools:
    chaos_proxy = Artifact("tests/process/nemesis/chaos_proxy")
    disk_faults = Artifact("tests/support/fault/libdisk_faults.so")
    forget_unsynced = Artifact("tests/support/fault/libforget_unsynced.so")
    history_check = Artifact("tests/support/history/history_check")
    nemesis_shim = Artifact("tests/process/nemesis/libnemesis_shim.so")
    remote_client = Artifact("tests/support/fault/libremote_client.so")
    silent_names = Artifact("tests/support/fault/libsilent_names.so")
    unit_storage_backend = Artifact("tests/unit/storage/backend/unit_storage_backend")

    def __init__(self, build: Path, kraken: str | None = None) -> None:
        self.build = build
        self.kraken = os.path.abspath(kraken or build / "tools/kraken")
