package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	echoConns   = 64
	echoSize    = 64 // bytes of a frame
	firstTries  = 200
	idleSockets = 2000
	patience    = 10 * time.Second
)

// meter starts to measure the CPU time of each of the target's processes.
func (t *target) meter() (used func() []time.Duration) {
	before := t.cpu()
	return func() []time.Duration {
		each := t.cpu()
		for i := range each {
			each[i] -= before[i]
		}
		return each
	}
}

// cpu is the time that each of the target's processes has used.
func (t *target) cpu() (each []time.Duration) {
	for _, p := range t.processes {
		each = append(each, p.cpu())
	}
	return each
}

// target is one way to the backend.
type target struct {
	name, addr string
	path       string // before the backend's own; without a slash at the end
	headers    []string
	processes  []*process
	tls        *certificate // nil for HTTP/1.1 without TLS
}

// url is that of a response of size bytes.
func (t *target) url(size int) string {
	return fmt.Sprintf("%s%s/%d", t.tls.origin(t.addr), t.path, size)
}

// result is one measurement: how many there were and the rate, times in milliseconds, and the CPU time that each of the
// target's processes took for one, in microseconds.
type result struct {
	count, rate, p50, p99 float64
	cpu                   []float64
}

// costing adds the CPU time that each process used for the whole measurement.
func (r result) costing(cpu []time.Duration) result {
	for _, used := range cpu {
		r.cpu = append(r.cpu, float64(used.Microseconds())/r.count)
	}
	return r
}

// open connects and sends a request's head.
func (t *target) open(ctx context.Context, path string, more ...string) (net.Conn, error) {
	d := net.Dialer{Timeout: patience}
	conn, err := d.DialContext(ctx, "tcp", t.addr)
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(patience))
	method := http.MethodGet
	if slices.ContainsFunc(more, func(h string) bool { return strings.HasPrefix(h, "Content-Length") }) {
		method = http.MethodPost
	}
	head := fmt.Sprintf("%s %s%s HTTP/1.1\r\nHost: %s\r\n", method, t.path, path, t.addr)
	for _, h := range slices.Concat(t.headers, more) {
		head += h + "\r\n"
	}
	if _, err := io.WriteString(conn, head+"\r\n"); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// upgrade opens a WebSocket.
func (t *target) upgrade(ctx context.Context) (net.Conn, error) {
	conn, err := t.open(ctx, "/ws", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
		"Sec-WebSocket-Key: "+wsKey)
	if err != nil {
		return nil, err
	}
	// Nothing may follow the head before the client has sent something, so no byte is lost in the reader.
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err == nil && answer.StatusCode != http.StatusSwitchingProtocols {
		err = fmt.Errorf("%s answers %s to a WebSocket", t.name, answer.Status)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// sockets opens n WebSockets.
func (t *target) sockets(ctx context.Context, n int) (conns []net.Conn, err error) {
	for range n {
		conn, err := t.upgrade(ctx)
		if err != nil {
			closeAll(conns)
			return nil, err
		}
		conns = append(conns, conn)
	}
	return conns, nil
}

func closeAll(conns []net.Conn) {
	for _, conn := range conns {
		conn.Close()
	}
}

// echoes counts round trips of one frame on each of some WebSockets.
func echoes(ctx context.Context, t *target, d time.Duration) (result, error) {
	conns, err := t.sockets(ctx, echoConns)
	if err != nil {
		return result{}, err
	}
	defer closeAll(conns)
	if err := pingEach(conns); err != nil { // warm-up
		return result{}, err
	}
	var mu sync.Mutex
	var all []time.Duration
	var failed error
	var wg sync.WaitGroup
	used, end := t.meter(), time.Now().Add(d)
	for _, conn := range conns {
		wg.Go(func() {
			took, err := roundTrips(conn, end)
			mu.Lock()
			defer mu.Unlock()
			all, failed = append(all, took...), errors.Join(failed, err)
		})
	}
	wg.Wait()
	return summary(all, d).costing(used()), failed
}

// roundTrips makes at least one.
func roundTrips(conn net.Conn, end time.Time) (took []time.Duration, err error) {
	conn.SetDeadline(end.Add(patience))
	frame := make([]byte, echoSize)
	frame[0], frame[1] = 0x82, 0x80|(echoSize-6) // binary, masked with zeroes
	for now := time.Now(); len(took) == 0 || now.Before(end); {
		if _, err := conn.Write(frame); err != nil {
			return took, err
		}
		if _, err := io.ReadFull(conn, frame); err != nil {
			return took, err
		}
		next := time.Now()
		took = append(took, next.Sub(now))
		now = next
	}
	return took, nil
}

// firstBytes opens one connection after the other, and measures each until the first byte of its response.
func firstBytes(ctx context.Context, t *target) (result, error) {
	one := firstByte
	if t.tls != nil {
		one = firstByteTLS
	}
	for range firstTries / 10 { // warm-up
		if _, err := one(ctx, t); err != nil {
			return result{}, err
		}
	}
	var all []time.Duration
	used, began := t.meter(), time.Now()
	for range firstTries {
		took, err := one(ctx, t)
		if err != nil {
			return result{}, err
		}
		all = append(all, took)
	}
	return summary(all, time.Since(began)).costing(used()), nil
}

func firstByte(ctx context.Context, t *target) (time.Duration, error) {
	began := time.Now()
	conn, err := t.open(ctx, "/1024", "Connection: close")
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	r := bufio.NewReader(conn)
	if _, err := r.Peek(1); err != nil {
		return 0, err
	}
	took := time.Since(began)
	return took, complete(r, 1024)
}

func summary(took []time.Duration, d time.Duration) result {
	if len(took) == 0 {
		return result{}
	}
	slices.Sort(took)
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	n := float64(len(took))
	return result{count: n, rate: n / d.Seconds(), p50: ms(took[len(took)/2]), p99: ms(took[len(took)*99/100])}
}

// pass sends or fetches one large body and returns what came back.
func pass(ctx context.Context, t *target, size int64, upload bool) error {
	path, more := fmt.Sprint("/", size), "Accept: */*"
	if upload {
		path, more = "/upload", fmt.Sprint("Content-Length: ", size)
	}
	conn, err := t.open(ctx, path, more, "Connection: close")
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	if upload {
		for left := size; left > 0; {
			n, err := conn.Write(body[:min(left, int64(len(body)))])
			if err != nil {
				return err
			}
			left -= int64(n)
		}
		size = 2
	}
	return complete(bufio.NewReader(conn), size)
}

// complete reads a response, which must have the status 200 and size bytes.
func complete(r *bufio.Reader, size int64) error {
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		return err
	}
	if n, err := io.Copy(io.Discard, resp.Body); err != nil || n != size || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s with %d bytes: %v", resp.Status, n, err)
	}
	return nil
}
