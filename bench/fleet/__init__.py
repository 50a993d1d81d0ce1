"""Many agents: real ones on rate-limited links, and emulated ones by the thousand."""
