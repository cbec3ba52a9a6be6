// Command pause is the sandbox container of every pod, and PID 1 of every node. With an argument it exits at once,
// which kubeadm's preflight Job expects.
package main

import (
	"os"
	"os/signal"
	"syscall"
)

func main() {
	if len(os.Args) > 1 {
		return
	}
	signal.Ignore(syscall.SIGCHLD) // The kernel then reaps orphans.
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	<-terminated
}
