"""Third-party servers that the benchmarks compare with or run against."""
