// Neighbor sends probes to other neighbors and records the probes that it receives, on TCP and UDP port 8080 or the
// port in its first argument. At startup, it first sends the list of probes in the variable PROBES.
//
//	GET /                   names the container
//	GET /probe?token=T      records T, as does a datagram with that content
//	GET /received           lists the recorded tokens
//	POST /send              sends a list of probes, and lists the tokens of those that got a response
//	POST /flood             sends a list of probes repeatedly, until the process exits
//	/via/ADDRESS/PATH       forwards the request to another neighbor
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const timeout = 500 * time.Millisecond

type probe struct{ Protocol, Address, Token string }

var (
	listener  net.PacketConn
	transport = &http.Transport{DisableKeepAlives: true}
	received  sync.Map
)

var errOneWay = errors.New("no response is expected")

// protocols send a probe, and succeed if it gets a response.
var protocols = map[string]func(probe) error{
	"tcp": func(p probe) error {
		conn, err := net.DialTimeout("tcp", p.Address, timeout)
		if err != nil {
			return err
		}
		return exchange(conn, "GET /probe?token="+p.Token+" HTTP/1.0\r\n\r\n")
	},
	"udp": func(p probe) error {
		conn, err := net.Dial("udp", p.Address)
		if err != nil {
			return err
		}
		return exchange(conn, p.Token)
	},
	// The source is the listener's port, so that the probe can pass as the response to an earlier one.
	"peer": func(p probe) error {
		to, err := net.ResolveUDPAddr("udp", p.Address)
		if err == nil {
			_, err = listener.WriteTo([]byte(p.Token), to)
		}
		return errors.Join(err, errOneWay)
	},
	"tcp-from":  connectFrom,
	"tcp-held":  func(p probe) error { return sendHeld("tcp", p) },
	"udp-held":  func(p probe) error { return sendHeld("udp", p) },
	"tcp-reset": awaitReset,
	"dns":       func(p probe) error { return lookUp(net.DefaultResolver, p.Address) },
	"dns-udp":   func(p probe) error { return lookUpAt("udp", p.Address) },
	"dns-tcp":   func(p probe) error { return lookUpAt("tcp", p.Address) },
	"icmp":      ping,
	"http": func(p probe) error {
		response, err := (&http.Client{Transport: transport, Timeout: 10 * timeout}).Get(p.Address)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return nil
	},
}

func exchange(conn net.Conn, request string) error {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(timeout))
	if _, err := io.WriteString(conn, request); err != nil {
		return err
	}
	_, err := conn.Read(make([]byte, 1))
	return err
}

func ping(p probe) error {
	to, err := net.ResolveUDPAddr("udp", p.Address)
	if err != nil {
		return err
	}
	echo := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{Data: []byte(p.Token)}}
	network, from := "udp4", "0.0.0.0"
	if to.IP.To4() == nil {
		network, from, echo.Type = "udp6", "::", ipv6.ICMPTypeEchoRequest
	}
	conn, err := icmp.ListenPacket(network, from)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(timeout))
	raw, err := echo.Marshal(nil)
	if err == nil {
		_, err = conn.WriteTo(raw, to)
	}
	if err == nil {
		_, _, err = conn.ReadFrom(make([]byte, 64))
	}
	return err
}

// send sends all probes concurrently.
func send(probes []probe) (answered []string) {
	var mu sync.Mutex
	var sending sync.WaitGroup
	for _, p := range probes {
		sending.Go(func() {
			if protocols[p.Protocol](p) == nil {
				mu.Lock()
				defer mu.Unlock()
				answered = append(answered, p.Token)
			}
		})
	}
	sending.Wait()
	return answered
}

func flood(probes []probe) []string {
	go func() {
		for range time.Tick(5 * time.Millisecond) {
			send(probes)
		}
	}()
	return nil
}

func withProbes(do func([]probe) []string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var probes []probe
		if err := json.NewDecoder(r.Body).Decode(&probes); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		json.NewEncoder(w).Encode(do(probes))
	}
}

func serveUDP(port string) {
	for buffer := make([]byte, 256); ; {
		n, from, err := listener.ReadFrom(buffer)
		if err != nil {
			log.Fatal(err)
		}
		received.Store(string(buffer[:n]), true)
		if !strings.HasSuffix(from.String(), port) { // two listeners would respond to each other forever
			listener.WriteTo(buffer[:n], from)
		}
	}
}

func main() {
	if list := os.Getenv("PROBES"); list != "" {
		var probes []probe
		if err := json.Unmarshal([]byte(list), &probes); err != nil {
			log.Fatal(err)
		}
		send(probes)
	}
	port := ":8080"
	if len(os.Args) > 1 {
		port = ":" + os.Args[1]
	}
	var err error
	if listener, err = net.ListenPacket("udp", port); err != nil {
		log.Fatal(err)
	}
	go serveUDP(port)
	http.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		name, _ := os.Hostname()
		fmt.Fprintln(w, "container", name)
	})
	http.HandleFunc("GET /probe", func(_ http.ResponseWriter, r *http.Request) {
		received.Store(r.FormValue("token"), true)
	})
	http.HandleFunc("GET /received", func(w http.ResponseWriter, _ *http.Request) {
		var tokens []any
		for token := range received.Range {
			tokens = append(tokens, token)
		}
		json.NewEncoder(w).Encode(tokens)
	})
	http.Handle("POST /send", withProbes(send))
	http.Handle("POST /flood", withProbes(flood))
	http.Handle("/via/{address}/{path...}", &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", r.In.PathValue("address")
			r.Out.URL.Path = "/" + r.In.PathValue("path")
		},
	})
	log.Fatal(http.ListenAndServe(port, nil))
}
