"""What the cluster consumes, and whether that levels off."""

import contextlib
import os
import statistics

GROWTH_MAX = 1.15  # from the fourth sixth of the run to the last; steady growth from zero gives 1.57


def megabytes(directory):
    blocks = 0
    for parent, directories, files in os.walk(directory):
        for name in directories + files:
            with contextlib.suppress(FileNotFoundError):
                blocks += os.lstat(os.path.join(parent, name)).st_blocks
    return blocks * 512 / 1e6


def sample(site):
    """The largest value among the nodes, and among the agents that are never replaced."""
    usage = {}
    for role, processes in (("node", site.nodes), ("agent", site.agents[:2])):
        usage[f"{role} memory, MB"] = max(process.resident_bytes() for process in processes) / 1e6
        usage[f"{role} file descriptors"] = max(len(process.open_files()) for process in processes)
        usage[f"{role} disk, MB"] = max(megabytes(process.folder) for process in processes)
    usage["backups, MB"] = megabytes(f"{site.folder}/backups")
    rows = site.rows()
    usage["rows"] = sum(rows.values()) - rows["raft"]  # the log is compacted by size
    return usage | {f"  {family} rows": count for family, count in ({"all": sum(rows.values())} | rows).items()}


def by_thirds(samples):
    """For each figure, its mean over the second half of each third. `samples` maps the elapsed share of the run to a sample."""
    thirds = [[one for share, one in samples.items() if (third + 0.5) / 3 <= share <= (third + 1) / 3] for third in range(3)]
    return {name: [statistics.fmean([one.get(name, 0) for one in third] or [0]) for third in thirds] for name in samples[max(samples)]}


def growing(figures):
    """Indented figures are only reported."""
    return [name for name, (_, middle, last) in figures.items() if not name.startswith(" ") and last > GROWTH_MAX * middle]
