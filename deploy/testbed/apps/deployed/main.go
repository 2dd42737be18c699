// Deployed is a test app whose code is the file "code" in its working directory. The code is one of these words, or
// any other text, which becomes the body of each response:
//
//	crash   exits immediately
//	error   responds with status 500
//	once    exits after its first response
//
// A request with ?wait=DURATION takes that long. /ws is a WebSocket that replies with the code. If /data exists, the
// app locks it, and appends its code to /data/starts, which GET /starts returns.
package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"

	"github.com/coder/websocket"
)

const startsFile = "/data/starts"

func main() {
	raw, err := os.ReadFile("code")
	code := string(raw)
	if err := errors.Join(err, noteStart(code)); err != nil {
		log.Fatal(err)
	}
	log.Print("loading ", code)
	if code == "crash" {
		log.Fatal("syntax error in line 1")
	}
	listener, err := net.Listen("tcp", ":8080")
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		wait, _ := time.ParseDuration(r.URL.Query().Get("wait"))
		time.Sleep(wait)
		switch code {
		case "error":
			log.Print("undefined variable")
			w.WriteHeader(http.StatusInternalServerError)
		case "once":
			listener.Close() // before the response, so that a busy machine cannot delay it
			time.AfterFunc(10*time.Millisecond, func() { log.Fatal("lost the database") })
		}
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s%s", code, body)
	})
	http.HandleFunc("/starts", func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, startsFile) })
	http.HandleFunc("/ws", func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer conn.CloseNow()
		for err == nil {
			if _, _, err = conn.Read(r.Context()); err == nil {
				err = conn.Write(r.Context(), websocket.MessageText, raw)
			}
		}
	})
	if err := http.Serve(listener, nil); code != "once" {
		log.Fatal(err)
	}
	time.Sleep(time.Minute)
}

// noteStart keeps the lock until the process exits.
func noteStart(code string) error {
	fd, err := syscall.Open(startsFile, syscall.O_CREAT|syscall.O_WRONLY|syscall.O_APPEND, 0o644)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		code += " (concurrently)"
	}
	_, err = syscall.Write(fd, []byte(code+"\n"))
	return err
}
