"""The repository's location."""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
