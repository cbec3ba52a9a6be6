"""Types the same shell sessions into the real kubectl and into `rollproof shell`."""
