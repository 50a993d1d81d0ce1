"""Benchmarks. scripts/bench is the entry point; docs/performance.md has the method and the results."""
