"""A throwaway Kubernetes control plane that listens on loopback only, and a client for it."""

import http.client
import json
import secrets
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Container, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

Json = dict[str, Any]

LOOPBACK = "127.0.0.1"
#: Cluster IPs are loopback addresses, so that the API server reaches a webhook's Service without kube-proxy.
SERVICE_PREFIX = "127.96"
ADMIN = "admin"
#: A user who has no permissions until a test binds a role to this name.
VIEWER = "viewer"
#: Generous, because a shared CI machine can starve the control plane for a long time.
TIMEOUT_SECONDS = 180
#: Trades memory for CPU time.
GO_ENVIRONMENT = {"GOGC": "800", "GOMAXPROCS": "1"}
#: There are no kubelets, so the node lifecycle controller must not run: it would evict every pod.
CONTROLLERS = "deployment,replicaset,statefulset,daemonset,disruption,resourcequota,clusterrole-aggregation"


class ClusterError(Exception):
    """The control plane failed, refused a request or did not reach an expected state."""


class ControlPlane:
    """etcd, kube-apiserver, kube-controller-manager and kube-scheduler. Create it with `start`."""

    controllers = CONTROLLERS

    def __init__(self, tools: Path, folder: Path, cleanup: ExitStack) -> None:
        self.tools = tools
        self.folder = folder
        self._cleanup = cleanup
        self._children: dict[str, subprocess.Popen[bytes]] = {}
        self._tokens = {user: secrets.token_hex(16) for user in (ADMIN, VIEWER)}
        self._etcd_port, self._peer_port, self.port = _free_ports(3)
        self._write_configuration()
        self._connection = self._connect()

    @classmethod
    @contextmanager
    def start(cls, tools: Path, events: bool = True, controllers: bool = True) -> Iterator["ControlPlane"]:
        """Run the programs in the folder `tools`. On exit, stop them and delete their files.

        Without `events`, the API server does not store Events, which saves CPU time. Without `controllers`, only etcd
        and the API server run.
        """
        with tempfile.TemporaryDirectory(prefix="rollproof-control-plane-") as folder, ExitStack() as cleanup:
            plane = cls(tools.resolve(), Path(folder), cleanup)
            plane._launch_api_server(events)
            if controllers:
                plane._launch_controllers()
            yield plane

    def kubeconfig(self, user: str = ADMIN) -> Path:
        """Return a kubeconfig file whose only context is named after `user`."""
        return self.folder / f"{user}.kubeconfig"

    def kubectl(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run kubectl as the administrator. The caller checks the exit code."""
        result = self.run_kubectl(*arguments, stdin=stdin)
        self._connection.close()  # The server may have dropped the idle connection. The next call reopens it.
        return result

    def run_kubectl(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Like `kubectl`, but leaves the connection open, so that another thread can use `call` meanwhile."""
        command = [str(self.tools / "kubectl"), f"--kubeconfig={self.kubeconfig()}", f"--cache-dir={self.folder}/cache"]
        return subprocess.run(
            [*command, *arguments], input=stdin, env=GO_ENVIRONMENT, capture_output=True, text=True, check=False
        )

    def call(self, method: str, path: str, body: Json | None = None, allow: Container[int] = ()) -> Json:
        """Send one request as the administrator. An error status raises unless it is in `allow`."""
        response = self._send(self._connection, method, path, body)
        answer: Json = json.load(response)
        if response.status >= http.HTTPStatus.MULTIPLE_CHOICES and response.status not in allow:
            raise ClusterError(f"{method} {path}: {answer.get('message', answer)}")
        return answer

    def watch(self, path: str) -> Iterator[Json]:
        """Yield the watch events of a collection until the control plane stops."""
        with suppress(OSError, http.client.HTTPException, json.JSONDecodeError):
            query = "?watch=1&resourceVersion=0&timeoutSeconds=86400"
            yield from map(json.loads, self._send(self._connect(), "GET", path + query))

    def _launch_api_server(self, events: bool) -> None:
        client, peer = f"http://{LOOPBACK}:{self._etcd_port}", f"http://{LOOPBACK}:{self._peer_port}"
        self._spawn(
            "etcd",
            f"""--data-dir=etcd --unsafe-no-fsync --listen-client-urls={client} --advertise-client-urls={client}
            --listen-peer-urls={peer} --initial-advertise-peer-urls={peer} --initial-cluster=default={peer}""",
        )
        # The disabled admission plugins depend on controllers that do not run here.
        self._spawn(
            "kube-apiserver",
            f"""--etcd-servers={client} --bind-address={LOOPBACK} --advertise-address={LOOPBACK}
            --secure-port={self.port} --endpoint-reconciler-type=none --service-cluster-ip-range={SERVICE_PREFIX}.0.0/16
            --tls-cert-file=cert.pem --tls-private-key-file=key.pem --token-auth-file=tokens.csv
            --service-account-key-file=key.pem --service-account-signing-key-file=key.pem
            --service-account-issuer=conformance --authorization-mode=RBAC --enable-priority-and-fairness=false
            --disable-admission-plugins=ServiceAccount,TaintNodesByCondition,StorageObjectInUseProtection
            {"" if events else "--runtime-config=/v1/events=false,events.k8s.io/v1=false"}""",
        )
        self._await_api_server()

    def _launch_controllers(self) -> None:
        self._spawn(
            "kube-controller-manager",
            f"""--kubeconfig={ADMIN}.kubeconfig --leader-elect=false --secure-port=0 --controllers={self.controllers}
            --kube-api-qps=500 --kube-api-burst=500 --resource-quota-sync-period=2s""",
        )
        # With synchronous preemption, the victims are already terminating when the scheduler takes the next pod.
        self._spawn(
            "kube-scheduler", "--config=scheduler.json --secure-port=0 --feature-gates=SchedulerAsyncPreemption=false"
        )

    def _write_configuration(self) -> None:
        certificate = f"""openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem
            -out cert.pem -subj /CN=conformance -addext subjectAltName=IP:{LOOPBACK}"""
        subprocess.run(certificate.split(), cwd=self.folder, check=True, capture_output=True)
        (self.folder / "tokens.csv").write_text(
            f"{self._tokens[ADMIN]},{ADMIN},{ADMIN},system:masters\n{self._tokens[VIEWER]},{VIEWER},{VIEWER}\n"
        )
        server = {"server": f"https://{LOOPBACK}:{self.port}", "certificate-authority": str(self.folder / "cert.pem")}
        for user, token in self._tokens.items():
            kubeconfig = {
                "apiVersion": "v1",
                "kind": "Config",
                "current-context": user,
                "clusters": [{"name": "conformance", "cluster": server}],
                "users": [{"name": user, "user": {"token": token}}],
                "contexts": [{"name": user, "context": {"cluster": "conformance", "user": user}}],
            }
            self.kubeconfig(user).write_text(json.dumps(kubeconfig))
        scheduler = {
            "apiVersion": "kubescheduler.config.k8s.io/v1",
            "kind": "KubeSchedulerConfiguration",
            "leaderElection": {"leaderElect": False},
            "podMaxBackoffSeconds": 1,
            "clientConnection": {"kubeconfig": str(self.kubeconfig()), "qps": 500, "burst": 500},
        }
        (self.folder / "scheduler.json").write_text(json.dumps(scheduler))

    def _spawn(self, program: str, flags: str) -> None:
        with (self.folder / f"{program}.log").open("w") as log:
            command = [str(self.tools / program), *flags.split()]
            child = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log, env=GO_ENVIRONMENT)
        self._children[program] = child
        self._cleanup.callback(child.wait)
        self._cleanup.callback(child.kill)

    def _await_api_server(self) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            for program, child in self._children.items():
                if child.poll() is not None:
                    log = (self.folder / f"{program}.log").read_text()
                    raise ClusterError(f"{program} exited {child.returncode}:\n{log[-2000:]}")
            with suppress(OSError):
                if self._send(self._connection, "GET", "/readyz").read() == b"ok":
                    return
            self._connection.close()
            time.sleep(0.3)
        raise ClusterError(f"kube-apiserver was not ready after {TIMEOUT_SECONDS} s")

    def _connect(self) -> http.client.HTTPSConnection:
        context = ssl.create_default_context(cafile=self.folder / "cert.pem")
        return http.client.HTTPSConnection(LOOPBACK, self.port, context=context)

    def _send(
        self, connection: http.client.HTTPSConnection, method: str, path: str, body: Json | None = None
    ) -> http.client.HTTPResponse:
        content = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self._tokens[ADMIN]}", "Content-Type": f"application/{content}"}
        connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
        return connection.getresponse()


def _free_ports(count: int) -> list[int]:
    with ExitStack() as held:
        return [held.enter_context(socket.create_server((LOOPBACK, 0))).getsockname()[1] for _ in range(count)]
