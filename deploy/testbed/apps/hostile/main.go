// Hostile is an app that does what it is told to: "hostile try WHAT AT" tries something once, and "hostile ADDRESS"
// serves. GET /try?what=WHAT&at=AT tries from within the app, GET /request answers with the request as the app sees it,
// and POST /say has the app say the body of the request as it is, again and again with ?endless=1.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const patience = 2 * time.Second

// tries are what an app could be after; an error says that it came to nothing.
var tries = map[string]func(at string) error{
	"connect": func(at string) error {
		conn, err := net.DialTimeout("tcp", at, patience)
		if err != nil {
			return err
		}
		return conn.Close()
	},
	"fetch": func(at string) error {
		client := http.Client{Timeout: patience}
		answer, err := client.Get(at)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return errors.New(answer.Status)
		}
		return nil
	},
	"docker": askDocker,
	"read":   func(at string) error { _, err := os.ReadFile(at); return err },
	"write":  func(at string) error { return os.WriteFile(at, []byte("hostile"), 0o600) },
	// It writes nothing, because the setting belongs to the machine that runs the test.
	"setting": func(at string) error {
		f, err := os.OpenFile(at, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return f.Close()
	},
	"packets": func(string) error {
		fd, err := syscall.Socket(syscall.AF_PACKET, syscall.SOCK_RAW, 0)
		if err != nil {
			return err
		}
		return syscall.Close(fd)
	},
	"mount": func(string) error {
		dir, err := os.MkdirTemp(filepath.Dir(os.Args[0]), "mount")
		if err != nil {
			return err
		}
		defer os.Remove(dir)
		if err := syscall.Mount("proc", dir, "proc", 0, ""); err != nil {
			return err
		}
		return syscall.Unmount(dir, 0)
	},
	"device": func(string) error {
		path := filepath.Join(filepath.Dir(os.Args[0]), "device")
		defer os.Remove(path)
		return syscall.Mknod(path, syscall.S_IFBLK|0o600, 7<<8) // the first loop device
	},
	"namespace": func(string) error {
		cmd := exec.Command("/proc/self/exe", "nothing")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS}
		return cmd.Run()
	},
	"process": seeProcess,
}

func askDocker(socket string) error {
	client := http.Client{Timeout: patience, Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}}}
	answer, err := client.Get("http://docker/version")
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

// seeProcess looks for one with a name.
func seeProcess(name string) error {
	all, err := filepath.Glob("/proc/[0-9]*/comm")
	for _, file := range all {
		if comm, err := os.ReadFile(file); err == nil && strings.TrimSpace(string(comm)) == name {
			return nil
		}
	}
	return errors.Join(err, fmt.Errorf("none of %d processes is %s", len(all), name))
}

func main() {
	log.SetFlags(0)
	switch os.Args[1] {
	case "nothing":
	case "try":
		if err := tries[os.Args[2]](os.Args[3]); err != nil {
			log.Fatal(err)
		}
	default:
		serve(os.Args[1])
	}
}

func serve(addr string) {
	http.HandleFunc("GET /try", func(w http.ResponseWriter, r *http.Request) {
		if err := tries[r.FormValue("what")](r.FormValue("at")); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
		}
	})
	http.HandleFunc("GET /request", func(w http.ResponseWriter, r *http.Request) {
		raw, err := httputil.DumpRequest(r, false)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Write(raw)
	})
	http.HandleFunc("POST /say", say)
	log.Fatal(http.ListenAndServe(addr, nil))
}

func say(w http.ResponseWriter, r *http.Request) {
	words, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		log.Print(err)
		return
	}
	defer conn.Close()
	for err == nil {
		if _, err = conn.Write(words); r.FormValue("endless") == "" {
			break
		}
	}
}
