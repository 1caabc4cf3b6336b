"""Cases with the schema registry: its client, the serializers, topics that validate schemas, and the gateway.

All share one registry, so each has subjects and schemas of its own, and none changes the global config
or mode.
"""

from . import client_cases, avro_cases, json_cases, protobuf_cases, validation_cases, gateway_cases
from . import command_line_cases, function_cases, lookup_cases
from .lab import REGISTRY_CASES, RegistryLab

# In the order in which the cases are listed.
MODULES = [
    client_cases,
    avro_cases,
    json_cases,
    protobuf_cases,
    lookup_cases,
    validation_cases,
    gateway_cases,
    command_line_cases,
    function_cases,
]

__all__ = ["REGISTRY_CASES", "RegistryLab"]
