// Appender is a test app that keeps its files in /data.
//
//	POST /append        appends the body as a line, and responds once it is on disk
//	GET  /lines         returns the lines
//	POST /fill?kib=N    replaces a file with N KiB of random data, and returns its checksum
//	POST /fill?kib=N&at=stop  writes another file when the app is stopped, and delays its exit
//	GET  /sum           returns the file's checksum
package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

const linesFile, fillFile, stopFile = "/data/lines", "/data/fill", "/data/stop"

// exitDelay lets a test inject a fault while the app is stopping.
const exitDelay = 4 * time.Second

func main() {
	var atStop atomic.Int64
	handle("POST /append", func(_ io.Writer, r *http.Request) error {
		line, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		f, err := os.OpenFile(linesFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND|os.O_SYNC, 0o644)
		if err != nil {
			return err
		}
		_, err = f.Write(append(line, '\n'))
		return errors.Join(err, f.Close())
	})
	handle("GET /lines", func(w io.Writer, _ *http.Request) error { return read(w, linesFile) })
	handle("POST /fill", func(w io.Writer, r *http.Request) error {
		kib, err := strconv.ParseInt(r.FormValue("kib"), 10, 64)
		if err != nil || r.FormValue("at") == "stop" {
			atStop.Store(kib)
			return err
		}
		return errors.Join(fill(fillFile, kib), sum(w))
	})
	handle("GET /sum", func(w io.Writer, _ *http.Request) error { return sum(w) })
	handle("GET /{$}", func(io.Writer, *http.Request) error { return nil })

	stopped, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	server := &http.Server{Addr: ":8080"}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-stopped.Done()
	err := server.Shutdown(context.Background())
	if kib := atStop.Load(); kib > 0 {
		err = errors.Join(err, fill(stopFile, kib))
		time.Sleep(exitDelay)
	}
	if err != nil {
		log.Print(err)
	}
}

func handle(pattern string, serve func(io.Writer, *http.Request) error) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Appender", "true")
		if err := serve(w, r); err != nil {
			http.Error(w, err.Error(), http.StatusInsufficientStorage)
		}
	})
}

func read(w io.Writer, name string) error {
	f, err := os.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

func fill(name string, kib int64) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, rand.Reader, kib<<10)
	return errors.Join(err, f.Sync(), f.Close())
}

func sum(w io.Writer) error {
	hash := sha256.New()
	if err := read(hash, fillFile); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%x", hash.Sum(nil))
	return err
}
