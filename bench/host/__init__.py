"""Measures and controls the machine that the benchmarks run on."""
