"""Records cut-overs between two servers, with a real DNS resolver, load balancer and clients."""
