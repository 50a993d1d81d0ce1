"""Keeps the proxy and the cloud identity of the machine that runs the tests away from the processes under test."""

import os


def isolated_environment() -> dict[str, str]:
    ambient = ("AWS_PROFILE", "AWS_WEB_IDENTITY_", "AWS_CONTAINER_", "AWS_REGION", "AWS_DEFAULT_REGION", "GOOGLE_APPLICATION_CREDENTIALS")
    kept = {name: value for name, value in os.environ.items() if not name.upper().endswith("_PROXY") and not name.startswith(ambient)}
    return kept | {"AWS_SHARED_CREDENTIALS_FILE": os.devnull}
