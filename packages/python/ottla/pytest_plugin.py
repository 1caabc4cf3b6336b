"""The fixture `ottla_cluster` and the marker `ottla`. pytest loads this module by itself."""

from collections.abc import Iterator

import pytest

from ottla import Cluster, OttlaError, start


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "ottla(brokers=1, topics=(), apply=(), settings=None): the options of the fixture ottla_cluster"
    )


@pytest.fixture
def ottla_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A new Ottla cluster for each test. The marker `ottla` takes the arguments of `ottla.start`.

    The options of a test's marker override those of its class and its module.
    """
    options = {}
    for marker in reversed(list(request.node.iter_markers("ottla"))):
        if marker.args:
            pytest.fail("the marker ottla takes only keyword arguments, such as brokers=3", pytrace=False)
        options.update(marker.kwargs)
    try:
        cluster = start(**options)
    except OttlaError as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None
    with cluster:
        yield cluster
