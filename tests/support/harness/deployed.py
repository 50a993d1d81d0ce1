"""The configuration that a deployment gives its hosts, from the renderer that the deployment scripts call."""

import functools
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from tests.support.harness.paths import ROOT

HOST = "127.0.0.1"


def parse_yaml(text: str) -> dict[str, Any]:
    import yaml  # only the production profile needs it; the nemesis runs without

    return yaml.safe_load(text)


@functools.cache
def deployed_settings(kraken: str) -> dict[str, dict[str, Any]]:
    """By role, for an unchanged .env.template, without the lists of nodes. Callers must not modify the result."""
    with tempfile.TemporaryDirectory() as out:
        command = [kraken, "config", "from-env", f"{ROOT}/examples/distributed/.env.template", "--out", out, "--nodes", HOST, "--agents", HOST]
        result = subprocess.run(command, env={}, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stderr
        settings = {role: parse_yaml(Path(out, role, HOST, "files", f"{role}.yaml").read_text()) for role in ("node", "agent")}
    del settings["node"]["hashstate"], settings["agent"]["cluster"]["hosts"]
    settings["node"].pop("registry", None)  # the names of those nodes
    return settings


def merged(base: Any, overlay: Any) -> Any:
    """As NODE_CONFIG is merged: maps by key, and the overlay's list items first. In addition, None removes a key."""
    if isinstance(base, dict) and isinstance(overlay, dict):
        both = base | {key: merged(base.get(key), value) for key, value in overlay.items()}
        return {key: value for key, value in both.items() if value is not None}
    if isinstance(base, list) and isinstance(overlay, list):
        return overlay + base
    return overlay
