// Command clients sends HTTP requests at a constant rate, and prints how many of them failed.
//
// Client N asks for the name cN.app.test, so that it has a cache entry of its own in the resolver. The clients start
// one after another, which spreads the ages of those entries and of their connections.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

var (
	resolver = flag.String("resolver", "", "address of the DNS resolver")
	port     = flag.Int("port", 0, "port of the servers")
	count    = flag.Int("clients", 1, "number of clients")
	rate     = flag.Float64("rps", 1, "requests per second of all clients together")
	pooled   = flag.Bool("pooled", false, "keep connections alive")
	spread   = flag.Duration("spread", 0, "time over which the clients start")
	duration = flag.Duration("duration", 0, "time after which no request is sent")
	timeout  = flag.Duration("timeout", 0, "timeout of a request")
)

type tally struct {
	Sent int64 `json:"sent"`
	Lost int64 `json:"lost"`
	// The seconds from the start until the first failed request was sent.
	FirstLost *float64 `json:"first_lost_s"`
}

func newClient() *http.Client {
	lookup := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, *resolver)
	}
	dialer := net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: lookup}}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp4", address)
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: !*pooled, MaxIdleConnsPerHost: 1}
	return &http.Client{Transport: transport, Timeout: *timeout}
}

func succeeds(client *http.Client, url string) bool {
	response, err := client.Get(url)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode == http.StatusOK
}

func main() {
	flag.Parse()
	start := time.Now()
	gap := time.Duration(float64(*count) / *rate * float64(time.Second))
	var result tally
	var first sync.Once
	var all sync.WaitGroup
	send := func(client *http.Client, url string, at time.Duration) {
		atomic.AddInt64(&result.Sent, 1)
		if !succeeds(client, url) {
			atomic.AddInt64(&result.Lost, 1)
			seconds := at.Seconds()
			first.Do(func() { result.FirstLost = &seconds })
		}
	}
	for index := range *count {
		client := newClient()
		url := fmt.Sprintf("http://c%d.app.test.:%d/", index, *port)
		all.Go(func() {
			for at := *spread * time.Duration(index) / time.Duration(*count); at < *duration; at += gap {
				time.Sleep(time.Until(start.Add(at)))
				all.Go(func() { send(client, url, at) })
			}
		})
	}
	all.Wait()
	json.NewEncoder(os.Stdout).Encode(result)
}
