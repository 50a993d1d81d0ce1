"""A production cluster under ordinary load for a long time: `scripts/soak --cluster`."""
