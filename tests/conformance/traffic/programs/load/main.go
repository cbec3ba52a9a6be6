// Command load sends requests with Poisson arrivals until SIGTERM, whether or not earlier ones were answered.
//
// It reads a JSON object of named targets from stdin. At the end, it prints what each one was sent and lost.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// idleConnections is more than any generated client has requests in flight, so the pool never closes one.
const idleConnections = 1000

type target struct {
	URL string
	RPS float64
	// KeepAlive selects Go's ordinary pool: the most recently used idle connection, or else a new one.
	KeepAlive bool `json:"keep_alive"`
	// Idempotent selects GET, which Go resends if a reused connection breaks, instead of POST.
	Idempotent bool
	// Users is the number of cookie jars that the requests are spread over. With 0, cookies are ignored.
	Users int
	// Timeout is in seconds.
	Timeout float64
}

type loss struct {
	// At is the Unix time of the failure, in seconds.
	At   float64 `json:"at"`
	Kind string  `json:"kind"`
}

type result struct {
	mutex  sync.Mutex
	Sent   int    `json:"sent"`
	Losses []loss `json:"losses"`
}

func seconds(value float64) time.Duration {
	return time.Duration(value * float64(time.Second))
}

// send returns how the request failed, or "" if it did not.
func send(client *http.Client, t target) string {
	var response *http.Response
	var err error
	if t.Idempotent {
		response, err = client.Get(t.URL)
	} else {
		response, err = client.Post(t.URL, "", nil)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
	}
	var netError net.Error
	switch {
	case err == nil && response.StatusCode == http.StatusOK:
		return ""
	case err == nil:
		return strconv.Itoa(response.StatusCode)
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refused"
	// A pod address that is gone either stays silent or, once ARP has failed, is reported unreachable.
	case errors.Is(err, syscall.EHOSTUNREACH), errors.As(err, &netError) && netError.Timeout():
		return "timeout"
	default:
		return "reset"
	}
}

func (r *result) load(running context.Context, t target) {
	transport := &http.Transport{DisableKeepAlives: !t.KeepAlive, MaxIdleConnsPerHost: idleConnections}
	transport.DialContext = (&net.Dialer{Timeout: seconds(t.Timeout)}).DialContext
	clients := make([]http.Client, max(t.Users, 1))
	for i := range clients {
		clients[i] = http.Client{Timeout: seconds(t.Timeout), Transport: transport}
		if t.Users > 0 {
			clients[i].Jar, _ = cookiejar.New(nil)
		}
	}
	var requests sync.WaitGroup
	for due := time.Now(); running.Err() == nil; time.Sleep(time.Until(due)) {
		due = due.Add(seconds(rand.ExpFloat64() / t.RPS))
		r.Sent++
		requests.Go(func() {
			if kind := send(&clients[rand.IntN(len(clients))], t); kind != "" {
				r.mutex.Lock()
				defer r.mutex.Unlock()
				r.Losses = append(r.Losses, loss{float64(time.Now().UnixMilli()) / 1000, kind})
			}
		})
	}
	requests.Wait()
}

func main() {
	running, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	var targets map[string]target
	if err := json.NewDecoder(os.Stdin).Decode(&targets); err != nil {
		log.Fatal(err)
	}
	results := map[string]*result{}
	var clients sync.WaitGroup
	for name, t := range targets {
		r := &result{Losses: []loss{}}
		results[name] = r
		clients.Go(func() { r.load(running, t) })
	}
	clients.Wait()
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}
