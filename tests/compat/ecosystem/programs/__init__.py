"""The programs, in the order in which they run."""

from programs.azurite.check import AZURITE
from programs.examples import DEBEZIUM, FLINK, OUTBOX
from programs.faststream.check import FASTSTREAM
from programs.keycloak.check import KEYCLOAK
from programs.quix_streams.check import QUIX_STREAMS
from programs.spark.check import SPARK
from programs.spring.check import SPRING

PROGRAMS = [DEBEZIUM, OUTBOX, FLINK, SPARK, SPRING, QUIX_STREAMS, FASTSTREAM, KEYCLOAK, AZURITE]
