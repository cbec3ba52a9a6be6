// Command probe watches a control plane, and prints one JSON line for each request: its stream, start, duration and
// error. Requests start on a timer, whether or not the last one was answered.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	interval = 200 * time.Millisecond
	// objects is the number of ConfigMaps that writes take turns on, so that slow ones do not conflict.
	objects = 32
)

var (
	pki      = flag.String("pki", "", "folder with ca.crt, admin.crt, admin.key and etcd/")
	balancer = flag.String("balancer", "", "address of the load balancer")
	servers  = flag.String("servers", "", "name=address of each API server, with commas")
	members  = flag.String("members", "", "name=address of each etcd member, with commas")
	output   = json.NewEncoder(os.Stdout)
	printing sync.Mutex
)

type stream struct {
	name, method string
	// request returns the URL and the body.
	request func(now time.Time) (string, string)
	client  *http.Client
	timeout time.Duration
}

type line struct {
	Stream  string  `json:"stream"`
	Start   float64 `json:"start"`
	Seconds float64 `json:"seconds"`
	Error   string  `json:"error,omitempty"`
}

func newClient(ca, pair string, keepAlive bool) *http.Client {
	certificate, err := tls.LoadX509KeyPair(*pki+"/"+pair+".crt", *pki+"/"+pair+".key")
	if err != nil {
		log.Fatal(err)
	}
	authority, err := os.ReadFile(*pki + "/" + ca)
	if err != nil {
		log.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{certificate}}
	config.RootCAs.AppendCertsFromPEM(authority)
	config.CurvePreferences = []tls.CurveID{tls.X25519}
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: !keepAlive, ForceAttemptHTTP2: keepAlive}
	return &http.Client{Transport: transport}
}

func (s stream) send(now time.Time) error {
	ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
	defer cancel()
	url, body := s.request(now)
	request, err := http.NewRequestWithContext(ctx, s.method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/merge-patch+json")
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func (s stream) measure() {
	start := time.Now()
	result := line{Stream: s.name, Start: float64(start.UnixMilli()) / 1000}
	if err := s.send(start); err != nil {
		result.Error = err.Error()
	}
	result.Seconds = time.Since(start).Seconds()
	printing.Lock()
	defer printing.Unlock()
	output.Encode(result)
}

func write(now time.Time) (string, string) {
	object := now.UnixNano() / int64(interval) % objects
	url := fmt.Sprintf("https://%s:6443/api/v1/namespaces/default/configmaps/probe-%d", *balancer, object)
	return url, fmt.Sprintf(`{"data":{"at":"%d"}}`, now.UnixNano())
}

func always(url, body string) func(time.Time) (string, string) {
	return func(time.Time) (string, string) { return url, body }
}

func main() {
	flag.Parse()
	streams := []stream{{"write", "PATCH", write, newClient("ca.crt", "admin", false), 5 * time.Second}}
	for _, server := range strings.Split(*servers, ",") {
		name, address, _ := strings.Cut(server, "=")
		readyz := always("https://"+address+":6443/readyz", "")
		streams = append(streams, stream{"readyz/" + name, "GET", readyz, newClient("ca.crt", "admin", true), time.Second})
	}
	for _, member := range strings.Split(*members, ",") {
		name, address, _ := strings.Cut(member, "=")
		client := newClient("etcd/ca.crt", "etcd/healthcheck-client", true)
		status := always("https://"+address+":2379/v3/maintenance/status", "{}")
		put := always("https://"+address+":2379/v3/kv/put", `{"key":"cHJvYmU=","value":"MQ=="}`)
		streams = append(streams,
			stream{"status/" + name, "POST", status, client, time.Second},
			stream{"put/" + name, "POST", put, client, time.Second})
	}
	for _, s := range streams {
		go func() {
			for range time.Tick(interval) {
				go s.measure()
			}
		}()
		time.Sleep(interval / time.Duration(len(streams)))
	}
	select {}
}
