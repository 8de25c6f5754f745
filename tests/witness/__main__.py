"""Run the scenarios of a range of seeds, and print each false statement, its script, and a summary."""

import argparse
import functools
import multiprocessing
import sys
import textwrap
import time
import traceback
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from statistics import mean

from tests.witness import scenarios
from tests.witness.trial import Outcome, run_scenario, shrink


def parse_arguments():
    parser = argparse.ArgumentParser(prog="python -m tests.witness", description=__doc__)
    parser.add_argument("first", type=int, nargs="?", default=0, help="the first seed")
    parser.add_argument("last", type=int, nargs="?", help="the last seed; by default the first")
    parser.add_argument("--kind", nargs="+", choices=sorted(set(scenarios.KINDS)), help="skip other seeds")
    parser.add_argument("--jobs", type=int, default=1, help="how many scenarios run side by side")
    parser.add_argument("--script", type=Path, help="a script to run; it replaces the seeds")
    parser.add_argument(
        "--shrink", action="store_true", help="leave out the steps that a failure does not need"
    )
    parser.add_argument("--texts", action="store_true", help="print the script, and every text that was read")
    parser.add_argument("--unchecked", type=int, default=10, help="how many unchecked numbers to list")
    return parser.parse_args()


def run_seed(options, seed):
    began = time.monotonic()
    steps = scenarios.parse_script(options.script.read_text()) if options.script else scenarios.generate(seed)
    try:
        outcome = run_scenario(steps)
        outcome = shrink(outcome) if options.shrink and outcome.falsehoods else outcome
    except Exception:
        outcome = Outcome(steps, problem=traceback.format_exc())
    outcome.texts = outcome.texts if options.texts else []
    return outcome, time.monotonic() - began


def print_outcome(seed, outcome, seconds):
    examples = {(each.text.view, each.fact): each for each in reversed(outcome.falsehoods)}
    verdict = "INCONCLUSIVE" if outcome.problem else "FALSE" if examples else "true"
    print(
        f"seed {seed} ({scenarios.find_kind(seed)}, {seconds:.1f} s): {verdict}", outcome.problem, flush=True
    )
    for falsehood in reversed(examples.values()):
        print(f"  {falsehood}")
    if outcome.corrected:
        print(f"  corrected later: {outcome.corrected[0]}")
    if verdict != "true" or outcome.texts:
        print(textwrap.indent(scenarios.format_script(outcome.steps), "    "), flush=True)
    for text in outcome.texts:
        print(" ", *text, sep=" ¦ ")


def print_summary(outcomes, listed):
    failed = [outcome for outcome in outcomes if outcome.falsehoods]
    print(f"\n{len(failed)} of {len(outcomes)} scenarios have a false statement.")
    print(
        f"{sum(bool(outcome.corrected) for outcome in outcomes)} had one that was corrected within seconds."
    )
    print(f"{sum(bool(outcome.problem) for outcome in outcomes)} are inconclusive.")
    kinds = Counter(kind for each in failed for kind in {(f.text.view, f.fact) for f in each.falsehoods})
    for (view, fact), count in sorted(kinds.items()):
        print(f"{count:6} {view}: {fact}")
    if shares := [outcome.explained / outcome.removed for outcome in outcomes if outcome.removed]:
        explained, removed = (
            sum(getattr(each, name) for each in outcomes) for name in ("explained", "removed")
        )
        print(
            f"With observed clients, {explained} of {removed} removed messages have a true cause "
            f"({explained / removed:.0%}; the mean of {len(shares)} scenarios is {mean(shares):.0%})."
        )
    checked = sum((outcome.checked for outcome in outcomes), Counter())
    unchecked = sum((outcome.unchecked for outcome in outcomes), Counter())
    print("Numbers and claims checked, and numbers not checked (times and sizes aside):")
    for view in sorted({*checked, *(view for view, _ in unchecked)}):
        print(f"  {view:12}{checked[view]:8}{sum(n for key, n in unchecked.items() if key[0] == view):8}")
    for (view, place), count in unchecked.most_common(listed):
        print(f"{count:6} {view}: {place}")


def main():
    options = parse_arguments()
    seeds = range(options.first, (options.last or options.first) + 1)
    seeds = [seed for seed in seeds if not options.kind or scenarios.find_kind(seed) in options.kind]
    outcomes = []
    with ProcessPoolExecutor(options.jobs, multiprocessing.get_context("fork")) as pool:
        results = pool.map(functools.partial(run_seed, options), seeds)
        for seed, (outcome, seconds) in zip(seeds, results, strict=True):
            print_outcome(seed, outcome, seconds)
            outcomes.append(outcome)
    print_summary(outcomes, options.unchecked)
    return any(outcome.falsehoods or outcome.problem for outcome in outcomes)


if __name__ == "__main__":
    sys.exit(main())
