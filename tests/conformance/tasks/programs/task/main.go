// Command task works on one task, and writes what happens to a file named after its pod. Without MODE, it is a pod's
// sandbox container.
package main

import (
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const (
	journal      = "/journal/"
	pollInterval = 100 * time.Millisecond
	sigtermExit  = 128 + int(syscall.SIGTERM)
)

func main() {
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	switch mode := os.Getenv("MODE"); mode {
	case "worker":
		<-terminated
		write("sigterm")
		work()
	case "job", "job-ignore":
		go func() {
			<-terminated
			write("sigterm")
			if mode == "job" {
				os.Exit(sigtermExit)
			}
		}()
		awaitStart()
		work()
	default:
		<-terminated
	}
}

// awaitStart makes the age of a task at the drain independent of how long the other pods take to start.
func awaitStart() {
	for {
		if _, err := os.Stat(journal + "start"); err == nil {
			return
		}
		time.Sleep(pollInterval)
	}
}

func work() {
	duration, err := time.ParseDuration(os.Getenv("TASK_TIME"))
	check(err)
	write("began")
	time.Sleep(duration)
	write("finished")
}

func write(event string) {
	pod, err := os.Hostname()
	check(err)
	file, err := os.OpenFile(journal+pod+".log", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	check(err)
	_, err = fmt.Fprintln(file, event, time.Now().UnixMilli())
	check(err)
	check(file.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
