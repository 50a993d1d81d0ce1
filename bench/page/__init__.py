"""Generates the results in docs/performance.md from the JSON file of one run."""
