"""Three billers turn the same orders into invoices, and crash at the same orders."""

from collections import Counter

from common import records, workers
from common.lab import Lab, check, run, say, until

GUARANTEES = ["at-most-once", "at-least-once", "exactly-once"]
ORDERS = [f"order-{it}" for it in range(1, 13)]


def example(lab: Lab) -> None:
    lab.start_cluster()
    lab.ottla("topic", "create", "orders", *(f"invoices.{it}" for it in GUARANTEES))
    say(f"Customers place {len(ORDERS)} orders.")
    records.write(lab.bootstrap, "orders", [(key, {"cents": 2500}) for key in ORDERS])

    methods = {it: it for it in GUARANTEES}
    if not lab.has_safeguard:
        # The producer is still idempotent, but that covers only its own retries.
        methods["exactly-once"] = "at-least-once"
    billers = [workers.start(lab, "biller.py", name, method) for name, method in methods.items()]
    until("billing is under way", lambda: len(records.read(lab.bootstrap, "invoices.exactly-once")) >= 4)
    lab.halfway("invoices.exactly-once")
    for biller in billers:
        workers.finish(biller)

    lost, duplicated = {}, {}
    say(f"{'GUARANTEE':15}{'INVOICES':>8}  {'LOST':20}DUPLICATED")
    for name in GUARANTEES:
        invoices = Counter(map(records.key, records.read(lab.bootstrap, f"invoices.{name}")))
        lost[name] = ", ".join(key for key in ORDERS if invoices[key] == 0)
        duplicated[name] = ", ".join(key for key in ORDERS if invoices[key] > 1)
        say(f"{name:15}{invoices.total():8}  {lost[name] or '-':20}{duplicated[name] or '-'}")

    for name, loses, duplicates, claim in [
        ("at-most-once", True, False, "at most once loses invoices, but duplicates none"),
        ("at-least-once", False, True, "at least once duplicates invoices, but loses none"),
        ("exactly-once", False, False, "exactly once writes one invoice for each order"),
    ]:
        found = f"lost {lost[name] or 'none'}; duplicated {duplicated[name] or 'none'}"
        check((bool(lost[name]), bool(duplicated[name])) == (loses, duplicates), claim, found)


if __name__ == "__main__":
    run(example, safeguard="transactions")
