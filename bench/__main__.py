"""Run benchmarks against an existing build. scripts/bench builds first and then calls this."""

import argparse
import dataclasses
import itertools
import sys
import time
import traceback
from collections.abc import Mapping, Sequence
from pathlib import Path

from bench.context import Benchmark, Context, Options
from bench.figure import Figure
from bench.host import identity
from bench.report import Report
from bench.suites import BENCHMARKS
from tests.support.harness import ROOT
from tests.support.harness.prerequisites import MissingPrerequisite


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="scripts/bench")
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="a suite or a benchmark (default: all)")
    add("--list", action="store_true", help="list the benchmarks and exit")
    add("--check", action="store_true", help="exit 1 if a figure misses its target or cannot be measured")
    add("--json", type=Path, metavar="FILE", help="also write the figures, with every sample, to this file")
    add("--build", type=Path, metavar="DIR", default=ROOT / "build/release", help="take the programs from this build")
    add("--kraken", type=Path, metavar="FILE", help="measure this binary instead of the build's")
    add("--runs", type=positive, metavar="N", default=5, help="runs per figure (%(default)s)")
    add("--fleet-runs", type=positive, metavar="N", help="runs of each pull by a rate-limited fleet (default: --runs)")
    add("--seconds", type=float, metavar="S", default=4, help="seconds of load per run (%(default)s)")
    add("--tags", type=positive, metavar="N", default=1_000_000, help="tags in consensus/restart and backup/memory (%(default)s)")
    add("--old-tags", type=positive, metavar="N", default=100_000, help="tags in collection, with ten manifests each (%(default)s)")
    add("--agents", type=positive, metavar="N", default=15_000, help="emulated agents in scale (%(default)s)")
    add("--faults", type=positive, metavar="N", default=10, help="faults in consensus/leader_* (%(default)s)")
    add("--metadata-mb", type=positive, metavar="N", default=1000, help="metadata in consensus/replace (%(default)s)")
    add("--mbit", type=float, metavar="RATE", help="link rate in fleet, instead of each scenario's own")
    add("--no-peers", action="store_true", help="in fleet, skip the released binary and docker-registry, which take far longer")
    return parser


def describe(options: Options) -> dict[str, str]:
    """The commit is unknown for a binary that was given with --kraken."""
    parser = make_parser()
    changed = {name: value for name, value in vars(options).items() if value != parser.get_default(name) and not isinstance(value, Path)}
    return {
        "started": time.strftime("%FT%TZ", time.gmtime()),
        "commit": "" if options.kraken else identity.commit(options.build / "tools/kraken"),
        "machine": identity.machine(),
        "options": " ".join(f"--{name.replace('_', '-')}" + ("" if value is True else f" {value:.12g}") for name, value in changed.items()),
    }


def suite_of(name: str) -> str:
    return name.rpartition("/")[0]


def run(benchmarks: Mapping[str, Benchmark], options: Options, report: Report) -> bool:
    """Run them all, even after a failure. Returns whether none failed."""
    succeeded = True
    for _, names in itertools.groupby(benchmarks, suite_of):
        # A failure tears down the suite's shared servers, which keeps their logs; the rest of the suite gets new ones.
        pending = list(names)
        while pending:
            try:
                with Context(options) as context:
                    while pending:
                        name = pending.pop(0)
                        run_one(name, benchmarks[name], context, report)
            except Exception as error:  # noqa: BLE001
                traceback.print_exc()
                report.add(name, Figure(name, "", [], note=f"failed: {error}"))
                succeeded = False
    return succeeded


def run_one(name: str, benchmark: Benchmark, context: Context, report: Report) -> None:
    try:
        for figure in benchmark(context):
            report.add(name, figure)
    except MissingPrerequisite as reason:
        report.add(name, Figure(name, "", [], note=str(reason)))


def main(argv: Sequence[str], benchmarks: Mapping[str, Benchmark] = BENCHMARKS) -> int:
    arguments = make_parser().parse_intermixed_args(argv)
    selected: dict[str, Benchmark] = {}
    for wanted in arguments.names or benchmarks:
        matches = {name: benchmark for name, benchmark in benchmarks.items() if wanted in (name, suite_of(name))}
        if not matches:
            print(f"error: unknown benchmark {wanted}; --list shows the names", file=sys.stderr)
            return 1
        selected |= matches
    if arguments.list:
        print("\n".join(selected))
        return 0
    options = Options(**{field.name: getattr(arguments, field.name) for field in dataclasses.fields(Options)})
    report = Report(arguments.json, describe(options))
    succeeded = run(selected, options, report)
    if arguments.check and report.misses():
        print(f"error: missed or not measured: {', '.join(report.misses())}", file=sys.stderr)
        return 1
    return 0 if succeeded else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
