"""Follows how many Ready endpoints each Service has."""

import subprocess

from .cluster import Cluster

#: One line for each version of an EndpointSlice. A Service of the suite has one slice.
_TEMPLATE = r'{.metadata.labels.kubernetes\.io/service-name} {.endpoints[*].conditions.ready}{"\n"}'


class EndpointWatch:
    def __init__(self, cluster: Cluster) -> None:
        self._log = cluster.folder / "endpoints.log"
        command = cluster.kubectl_command("get", "endpointslices", "--watch", f"--output=jsonpath={_TEMPLATE}")
        with self._log.open("w") as log:
            self._process = subprocess.Popen(command, stdout=log)

    def stop(self) -> dict[str, int]:
        """Return the least number of Ready endpoints that each Service has had."""
        self._process.terminate()
        self._process.wait()
        fewest: dict[str, int] = {}
        for line in self._log.read_text().splitlines():
            name, *conditions = line.split()
            ready = conditions.count("true")
            fewest[name] = min(fewest.get(name, ready), ready)
        return fewest
