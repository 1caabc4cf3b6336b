"""Prints the cases, one JSON object on each line: `python3 -m cases [SEED]`.

A case has a `type`, a `source`, and the schemas `old` and `new`. Each has a `text`, and `references` as pairs of a name and
a text. The same seed results in the same cases.
"""

import json
import sys
from random import Random

from . import avro, generators, json_schema, protobuf

PAIRS = 5000


def main(seed: int) -> None:
    for module in [avro, json_schema, protobuf]:
        random = Random(seed)
        for _ in range(PAIRS):
            print(json.dumps(module.pair(random)))
    for case in generators.cases():
        print(json.dumps(case))


main(int(sys.argv[1]) if len(sys.argv) > 1 else 1)
