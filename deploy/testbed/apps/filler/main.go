// Command filler is a test app that uses disk space on request. Its routes take a file and a number of MiB.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	route("/", func(string, int) error { return nil })
	route("/append", appendTo)
	route("/create", create)
	route("/sparse", func(file string, mib int) error {
		if err := appendTo(file, 0); err != nil {
			return err
		}
		return os.Truncate(file, int64(mib)<<20)
	})
	route("/grow", func(file string, mib int) error { // ten times a second, until the app exits
		go func() {
			for range time.Tick(100 * time.Millisecond) {
				_ = appendTo(file, mib) // it keeps trying on a full disk
			}
		}()
		return nil
	})
	route("/delete", func(file string, _ int) error { return os.Remove(file) })
	go func() { log.Fatal(http.ListenAndServe(":8080", nil)) }()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
}

func route(path string, do func(file string, mib int) error) {
	http.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		mib, _ := strconv.Atoi(r.FormValue("mib"))
		if err := do(r.FormValue("file"), mib); err != nil {
			http.Error(w, err.Error(), http.StatusInsufficientStorage)
			return
		}
		name, _ := os.Hostname()
		fmt.Fprintln(w, "container", name)
	})
}

func appendTo(file string, mib int) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(make([]byte, mib<<20))
	return err
}

// create makes a file in a volume appear with its whole size, so that no measurement sees a part of it.
func create(file string, mib int) error {
	f, err := os.OpenFile(filepath.Dir(file), unix.O_TMPFILE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(make([]byte, mib<<20)); err != nil {
		return err
	}
	return unix.Linkat(unix.AT_FDCWD, fmt.Sprint("/proc/self/fd/", f.Fd()), unix.AT_FDCWD, file, unix.AT_SYMLINK_FOLLOW)
}
