"""The application that uvicorn serves."""

import asyncio
from collections.abc import Awaitable, Callable

Message = dict[str, object]


async def app(scope: Message, _receive: object, send: Callable[[Message], Awaitable[None]]) -> None:
    if scope["type"] != "http":
        return
    if scope["path"] != "/healthz":
        await asyncio.sleep(0.05)
    await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", b"2")]})
    await send({"type": "http.response.body", "body": b"ok"})
