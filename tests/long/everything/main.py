"""Runs three brokers with all features switched on, and checks that every order has passed each feature exactly once.

The run begins with a rolling upgrade and ends with a restore. pipeline.py describes the topics and jobs.
"""

import argparse
import os
import sys
import time
import traceback

import checks
import faults
import pipeline
import resources
from clients import Probe, Shop, Worker
from cluster import Cluster, create_keys
from common.lab import CannotRun, CheckFailed, Lab, say, uninterrupted_cleanup

WORKERS = 2


def run(lab: Lab, options: argparse.Namespace) -> None:
    create_keys(lab.directory)
    cluster, standby = Cluster(lab, "primary", 3, options.released, options.confined), Cluster(lab, "standby", 1)
    pipeline.create_source(cluster)
    shop, probe, workers = Shop(cluster, options.seed), Probe(cluster), [Worker(cluster) for _ in range(WORKERS)]
    faults.roll(cluster)
    pipeline.create_jobs(cluster, standby)
    began, seconds = time.monotonic(), options.minutes * 60
    if options.steady:
        samples = resources.watch(cluster, seconds)
        samples["acknowledgement of a record, ms"] = probe.latencies
        samples["delivery to a worker after the due time, ms"] = [it for worker in workers for it in worker.lateness]
        resources.report(samples, began, seconds)
    else:
        injector = faults.Faults(cluster, standby, options.seed)
        while time.monotonic() < began + seconds:
            injector.inject_one()
            for application in [shop, probe, *workers]:
                application.check_running()
            if injector.counts.total() % 10 == 0:
                say(f"{injector.counts.total()} faults so far, and {len(shop.committed)} orders committed")
        say("Faults: " + ", ".join(f"{name} {count}" for name, count in injector.counts.most_common()))
        cluster.wait_until_in_sync()
    backup, committed_before = lab.directory / "under-load.backup", shop.committed.copy()
    cluster.ottla(f"backup {backup} --data")
    for application in [shop, probe]:
        application.stop()
    checks.check_all(cluster, standby, shop, workers)
    for running in [cluster, standby]:
        for index in range(len(running.brokers)):
            running.kill(index)
    checks.check_restore(lab, backup, committed_before)
    checks.report_errors(lab)
    if options.steady:
        resources.check_memory(samples, began, seconds)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/long/everything/run", description=__doc__, epilog="OTTLA_KEEP=1 keeps the data and the logs.")
    parser.add_argument("--minutes", type=float, default=2, help="how long the load runs with all features (default: 2)")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the seed of the faults (default: a new one)")
    parser.add_argument("--released", metavar="PROGRAM", help="upgrade from this program (default: only restart each broker)")
    parser.add_argument("--steady", action="store_true", help="inject no faults, and report memory, open files and latencies")
    parser.add_argument("--confined", action="store_true", help="give each broker a small disk and a memory limit; this needs root")
    options = parser.parse_args()
    say(f"The seed is {options.seed}.")
    try:
        with uninterrupted_cleanup() as cleanup:
            run(Lab(cleanup), options)
    except (CheckFailed, CannotRun) as failure:
        say(f"failed: {failure}")
        return 1
    except BaseException:
        traceback.print_exc()
        return 1
    say("All checks have passed.")
    return 0


if __name__ == "__main__":
    status = main()
    sys.stdout.flush()
    # Clients that still have threads would wait for the brokers, which are gone.
    os._exit(status)
