"""Extends the traffic suite with the real path of a request: HAProxy, Traefik, real servers and replicated stores."""
