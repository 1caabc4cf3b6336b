"""Runs a real Ottla broker, or a cluster of them, for a test.

with ottla.start(topics=["orders:3"]) as cluster:
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers})
"""

from ottla._cluster import Broker, Cluster, start
from ottla._program import OttlaError, program

__all__ = ["Broker", "Cluster", "OttlaError", "program", "start"]
