"""Stands in for the pod of a generated webhook: it admits every request while that pod runs."""

import base64
import json
import secrets
import ssl
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from .control_plane import SERVICE_PREFIX
from .generator.blockers import WEBHOOK_BACKEND, WEBHOOK_PORT
from .kubelets import Kubelets
from .objects import WEBHOOK, workload_of


@contextmanager
def serve(kubelets: Kubelets) -> Iterator[None]:
    """Listen on the cluster IP of the plan's webhook, if it has one. Adds that address and the CA to the plan."""
    plan = kubelets.plan
    config = next((policy for policy in plan.policies if policy["kind"] == WEBHOOK), None)
    if config is None:
        yield
        return
    backend = next(workload for workload in plan.workloads if workload.name == WEBHOOK_BACKEND)
    # The API server allocates the lowest addresses of the range only on request.
    address = f"{SERVICE_PREFIX}.0.{2 + secrets.randbelow(250)}"
    certificate, key = _certify(f"{backend.name}.{backend.namespace}.svc", kubelets.cluster.plane.folder)
    backend.service["clusterIP"] = address
    config["webhooks"][0]["clientConfig"]["caBundle"] = base64.b64encode(certificate.read_bytes()).decode()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    with ThreadingHTTPServer((address, WEBHOOK_PORT), _handler(kubelets, backend.key)) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def _certify(host: str, folder: Path) -> tuple[Path, Path]:
    command = f"""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout webhook.key
        -out webhook.pem -subj /CN=webhook -addext subjectAltName=DNS:{host}"""
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    return folder / "webhook.pem", folder / "webhook.key"


def _handler(kubelets: Kubelets, backend: str) -> type[BaseHTTPRequestHandler]:
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            phases = [pod["status"]["phase"] for pod in kubelets.pods() if workload_of(pod) == backend]
            if "Running" not in phases:
                self.send_error(HTTPStatus.SERVICE_UNAVAILABLE)
                return
            review["response"] = {"uid": review.pop("request")["uid"], "allowed": True}
            body = json.dumps(review).encode()
            self.send_response(HTTPStatus.OK)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            pass

    return Handler
