"""What the cluster consumes, and whether that levels off."""

import contextlib
import os
import re
import statistics

from tests.support.harness import request

GROWTH_MAX = 1.15  # from the fourth sixth of the run to the last; steady growth from zero gives 1.57


def megabytes(directory):
    blocks = 0
    for parent, directories, files in os.walk(directory):
        for name in directories + files:
            with contextlib.suppress(FileNotFoundError):
                blocks += os.lstat(os.path.join(parent, name)).st_blocks
    return blocks * 512 / 1e6


def memory(process):
    """In MB: what is allocated outside the caches, and each cache. Raises if one exceeds its budget."""
    answer = request("GET", process.host, 14002 if process.role == "node" else 16002, "/metrics")
    assert answer.status == 200, f"{process.name} answered {answer.status} for its metrics"
    return memory_in(answer.body.decode())


def memory_in(page):
    def by_cache(metric):
        return {name: float(value) / 1e6 for name, value in re.findall(rf'^{metric}{{cache="(\w+)"}} (\S+)$', page, re.MULTILINE)}

    sizes, budgets = by_cache("kraken_memory_cache_bytes"), by_cache("kraken_memory_cache_budget_bytes")
    excess = {name: size for name, size in sizes.items() if size > budgets[name]}
    assert not excess, f"caches exceed their budgets, in MB: {excess}"
    allocated = re.search(r"^kraken_memory_allocated_bytes (\S+)$", page, re.MULTILINE)
    return float(allocated[1]) / 1e6 - sum(sizes.values()) if allocated else 0, sizes


def sample(site):
    """The largest value among the nodes, and among the agents that are never replaced."""
    usage = {}
    for role, processes in (("node", site.nodes), ("agent", site.agents[:2])):
        allocated, caches = zip(*map(memory, processes), strict=True)
        assert all(allocated), f"a {role} does not export its allocated bytes"
        usage[f"{role} allocated, MB"] = max(allocated)
        usage[f"  {role} resident, MB"] = max(process.resident_bytes() for process in processes) / 1e6
        usage |= {f"  {role} {name}, KB": 1000 * max(sizes.get(name, 0) for sizes in caches) for name in sorted(set().union(*caches))}
        usage[f"{role} file descriptors"] = max(len(process.open_files()) for process in processes)
        usage[f"{role} disk, MB"] = max(megabytes(process.folder) for process in processes)
    usage["backups, MB"] = megabytes(f"{site.folder}/backups")
    rows = site.rows()
    usage["rows"] = sum(rows.values()) - rows["raft"] - rows["pull"]  # the log is compacted by size, and pulls stay for 30 days
    return usage | {f"  {family} rows": count for family, count in ({"all": sum(rows.values())} | rows).items()}


def by_thirds(samples):
    """For each figure, its mean over the second half of each third. `samples` maps the elapsed share of the run to a sample."""
    thirds = [[one for share, one in samples.items() if (third + 0.5) / 3 <= share <= (third + 1) / 3] for third in range(3)]
    return {name: [statistics.fmean([one.get(name, 0) for one in third] or [0]) for third in thirds] for name in samples[max(samples)]}


def growing(figures):
    """Indented figures are only reported."""
    return [name for name, (_, middle, last) in figures.items() if not name.startswith(" ") and last > GROWTH_MAX * middle]
