"""The application that gunicorn serves."""

import time
from wsgiref.types import StartResponse, WSGIEnvironment


def app(request: WSGIEnvironment, start_response: StartResponse) -> list[bytes]:
    if request["PATH_INFO"] != "/healthz":
        time.sleep(0.05)
    start_response("200 OK", [("Content-Length", "2")])
    return [b"ok"]
