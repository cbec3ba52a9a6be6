"""Turns each HTTP request on loopback into one write through redis-py's Sentinel client.

Usage: redis_gateway.py PORT SENTINEL...
"""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from redis import RedisError, Sentinel  # type: ignore[import-not-found]
from redis.backoff import ConstantBackoff  # type: ignore[import-not-found]
from redis.retry import Retry  # type: ignore[import-not-found]

ONCE = {"socket_timeout": 0.3, "socket_connect_timeout": 0.3, "retry": Retry(ConstantBackoff(0), 0)}
SENTINELS = [(host, 26379) for host in sys.argv[2:]]
MASTER = Sentinel(SENTINELS, sentinel_kwargs=ONCE, **ONCE).master_for("main")
#: Retries for a second, as the shipped profile assumes.
RETRY = Retry(ConstantBackoff(0.5), 2)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        try:
            RETRY.call_with_retry(lambda: MASTER.incr("writes"), lambda *_: None)
            self.send_response_only(200)
        except RedisError:
            self.send_response_only(503)
        self.end_headers()


ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
