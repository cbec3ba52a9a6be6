"""The programs of one cut-over: two nginx servers, HAProxy, an authoritative and a caching Unbound, and the clients.

Each lab has its own block of loopback addresses, so several can run at once.
"""

import json
import signal
import socket
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

from ..control_plane import ClusterError, Json
from .cases import CLIENTS, RPS, TIMEOUT_SECONDS, Cutover

HTTP_PORT = 18080
DNS_PORT = 18053
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
#: How long the programs get to listen, and how long the clients go on after the last loss can have begun.
START_SECONDS = 20
TAIL_SECONDS = 5


class Lab:
    def __init__(self, number: int, case: Cutover, folder: Path, clients: Path) -> None:
        self.case = case
        self.folder = folder
        self.clients = clients
        self.old, self.new, self.balancer, self.resolver, self.authority = (
            f"127.77.{number}.{host}" for host in range(1, 6)
        )
        self.processes = ExitStack()

    def record(self) -> Json:
        """Make the cut-over, and return the requests of each kind of client."""
        case = self.case
        with self.processes:
            old = self._start_servers()
            shift_at = case.warm_up() + TAIL_SECONDS
            duration = shift_at + max(case.soak, case.ttl if case.by == "dns" else 0) + TAIL_SECONDS
            clients = {kind: self._start_clients(kind, duration) for kind in case.clients}
            time.sleep(shift_at)
            self._shift()
            time.sleep(case.soak)
            old.send_signal(signal.SIGKILL if case.retire == "kill" else signal.SIGSTOP)
            results: Json = {kind: json.loads(process.communicate()[0]) for kind, process in clients.items()}
        for result in results.values():
            first = result.pop("first_lost_s")
            if first is not None and first < shift_at:
                raise ClusterError(f"a request failed before the cut-over ({case.describe()}); stop other programs")
        return results

    def _start(self, *command: str) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(command, cwd=self.folder, env={"PATH": PATH}, stdout=subprocess.PIPE)
        self.processes.enter_context(process)
        self.processes.callback(process.kill)
        return process

    def _write(self, name: str, text: str) -> str:
        path = self.folder / name
        path.write_text(text + "\n")
        return str(path)

    def _start_servers(self) -> subprocess.Popen[bytes]:
        """Return the old server."""
        old = self._start_nginx(self.old)
        self._start_nginx(self.new)
        target = self.old
        if self.case.by != "dns":
            self._start_haproxy()
            target = self.balancer
        zone = f'local-zone: "app.test." redirect\nlocal-data: "app.test. {self.case.ttl} IN A {target}"'
        control = f'control-enable: yes\ncontrol-use-cert: no\ncontrol-interface: "{self.folder}/control"'
        self._start_unbound(self.authority, f"{zone}\nremote-control:\n{control}")
        forward = f'forward-zone:\nname: "."\nforward-addr: {self.authority}@{DNS_PORT}'
        self._start_unbound(self.resolver, f'local-zone: "test." nodefault\ndo-not-query-localhost: no\n{forward}')
        return old

    def _start_nginx(self, address: str) -> subprocess.Popen[bytes]:
        # nginx applies `keepalive_time` only to requests that reach a location.
        config = f"""daemon off; master_process off; pid {address}.pid; events {{ worker_connections 4096; }}
            http {{
                access_log off; keepalive_requests 1000000; keepalive_time {self.case.age or 3600}s;
                server {{ listen {address}:{HTTP_PORT} backlog=4096; location / {{ return 200; }} }}
            }}"""
        path = self._write(f"{address}.nginx", config)
        process = self._start("nginx", "-p", str(self.folder), "-e", "stderr", "-c", path)
        _await_port(address, HTTP_PORT)
        return process

    def _start_haproxy(self) -> None:
        config = f"""global
            maxconn 1000
            stats socket {self.folder}/haproxy level admin
            listen app
            mode {"http" if self.case.by == "requests" else "tcp"}
            bind {self.balancer}:{HTTP_PORT}
            timeout connect 1m
            timeout client 1m
            timeout server 1m
            balance roundrobin
            server old {self.old}:{HTTP_PORT} weight 100
            server new {self.new}:{HTTP_PORT} weight 0"""
        self._start("haproxy", "-db", "-f", self._write("haproxy.cfg", config))
        _await_port(self.balancer, HTTP_PORT)

    def _start_unbound(self, address: str, rest: str) -> None:
        config = f"""server:
            interface: {address}@{DNS_PORT}
            outgoing-interface: {address}
            access-control: 127.0.0.0/8 allow
            do-ip6: no
            module-config: "iterator"
            username: ""
            chroot: ""
            pidfile: ""
            use-syslog: no
            logfile: "{self.folder}/{address}.log"
            {rest}"""
        self._start("unbound", "-d", "-c", self._write(f"{address}.unbound", config))
        _await_port(address, DNS_PORT)

    def _start_clients(self, kind: str, duration: int) -> subprocess.Popen[bytes]:
        return self._start(
            str(self.clients),
            f"-resolver={self.resolver}:{DNS_PORT}",
            f"-port={HTTP_PORT}",
            f"-clients={CLIENTS}",
            f"-rps={RPS}",
            f"-pooled={kind == 'kept-alive'}",
            f"-spread={self.case.warm_up()}s",
            f"-duration={duration}s",
            f"-timeout={TIMEOUT_SECONDS}s",
        )

    def _shift(self) -> None:
        if self.case.by == "dns":
            # A reload replaces the record in one step. Removing and adding it would briefly answer with no address.
            config = self.folder / f"{self.authority}.unbound"
            config.write_text(config.read_text().replace(f"IN A {self.old}", f"IN A {self.new}"))
            subprocess.run(["unbound-control", "-q", "-c", str(config), "reload"], env={"PATH": PATH}, check=True)
            return
        with socket.socket(socket.AF_UNIX) as admin:
            admin.connect(str(self.folder / "haproxy"))
            admin.sendall(b"set weight app/new 100; set weight app/old 0\n")
            if answer := admin.makefile().read().strip():
                raise ClusterError(f"HAProxy refused the weights: {answer}")


def _await_port(address: str, port: int) -> None:
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline:
        with socket.socket() as probe:
            if probe.connect_ex((address, port)) == 0:
                return
        time.sleep(0.05)
    raise ClusterError(f"nothing listens on {address}:{port}; see the output above")
