package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// cipher is the TLS 1.3 cipher suite of all targets. The key exchange is X25519, and the certificate is ECDSA P-256.
const cipher = "TLS_AES_128_GCM_SHA256"

// shape describes a load: the response size in bytes, the connections, and the concurrent requests on each.
type shape struct{ size, conns, streams int }

// warmUp is how long a load runs before it is measured, on the same connections. A separate run would not do: its
// unfinished requests make a proxy close the connections to the backend that it has just opened. Each concurrent
// request needs one of those.
func (s shape) warmUp() time.Duration {
	return 250*time.Millisecond + time.Duration(s.conns*s.streams)*1500*time.Microsecond
}

// h2load loads a target, with HTTP/2 if it has TLS and otherwise with HTTP/1.1.
func h2load(ctx context.Context, t *target, s shape, d time.Duration) (result, error) {
	log, err := os.CreateTemp("", "kiosc-bench-requests")
	if err != nil {
		return result{}, err
	}
	defer os.Remove(log.Name())
	defer log.Close()
	args := []string{fmt.Sprint("-c", s.conns), fmt.Sprint("-m", s.streams), "--log-file", log.Name(),
		fmt.Sprintf("--warm-up-time=%dms", s.warmUp().Milliseconds()),
		fmt.Sprintf("--duration=%dms", d.Milliseconds())}
	if t.tls == nil {
		args = append(args, "--h1")
	} else {
		args = append(args, "--npn-list=h2", "--tls13-ciphers="+cipher, "--groups=X25519")
	}
	for _, h := range t.headers {
		args = append(args, "-H", h)
	}
	ctx, cancel := context.WithTimeout(ctx, s.warmUp()+d+patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "h2load", append(args, t.url(s.size))...)
	out, cpu, err := t.follow(cmd)
	if err != nil {
		return result{}, fmt.Errorf("h2load: %w: %s", err, out)
	}
	took, err := latencies(log.Name())
	if err != nil {
		return result{}, err
	}
	count, err := verify(out, s, t.tls != nil)
	if err != nil {
		return result{}, fmt.Errorf("%w; h2load printed: %s", err, out)
	}
	r := summary(took, d)
	r.count, r.rate = count, count/d.Seconds()
	return r.costing(cpu), nil
}

// follow runs h2load. It returns its output, and the CPU time of the target's processes after the warm-up.
func (t *target) follow(cmd *exec.Cmd) (out string, cpu []time.Duration, err error) {
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return "", nil, err
	}
	var used func() []time.Duration
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		switch line := lines.Text(); {
		case strings.HasPrefix(line, "Main benchmark duration is started"):
			used = t.meter()
		case strings.HasPrefix(line, "Main benchmark duration is over") && used != nil:
			cpu = used()
		default:
			out += line + "\n"
		}
	}
	return out, cpu, cmd.Wait()
}

var (
	allSucceeded = regexp.MustCompile(`(\d+) succeeded, 0 failed, 0 errored, 0 timeout\n` +
		`status codes: \d+ 2xx, 0 3xx, 0 4xx, 0 5xx\ntraffic: \S+ \((\d+)\) total`)
	negotiated = []string{"TLS Protocol: TLSv1.3", "Cipher: " + cipher, "Server Temp Key: X25519",
		"Application protocol: h2\n"}
)

// verify checks h2load's report, and returns the number of responses. h2load counts a response as failed if
// it is shorter than its Content-Length.
func verify(out string, s shape, http2 bool) (count float64, err error) {
	for _, want := range negotiated {
		if http2 && !strings.Contains(out, want) {
			return 0, fmt.Errorf("expected %q", want)
		}
	}
	m := allSucceeded.FindStringSubmatch(out)
	if m == nil {
		return 0, errors.New("requests failed")
	}
	done, _ := strconv.Atoi(m[1])
	received, _ := strconv.Atoi(m[2]) // with headers and framing
	// The responses in flight at the end of the warm-up have arrived in part before.
	if received == 0 || received < (done-s.conns*s.streams)*s.size {
		return 0, fmt.Errorf("%d responses of %d bytes had %d bytes in total", done, s.size, received)
	}
	if s.size >= 1<<20 {
		// Large responses advance together and complete in waves, so bytes measure a short run better.
		return float64(received) / float64(s.size), nil
	}
	return float64(done), nil
}

// latencies reads h2load's log, whose columns are the start, the status and the duration of each request.
func latencies(file string) (took []time.Duration, err error) {
	log, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(log)) {
		f := strings.Fields(line)
		// The status is 0 if the response began during the warm-up.
		if len(f) < 3 || f[1] != "200" && f[1] != "0" {
			return nil, fmt.Errorf("h2load logged a failed request: %q", line)
		}
		micros, err := strconv.Atoi(f[2])
		if err != nil {
			return nil, err
		}
		took = append(took, time.Duration(micros)*time.Microsecond)
	}
	return took, nil
}
