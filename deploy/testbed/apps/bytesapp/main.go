// Bytesapp is an app for tests that takes and gives any number of bytes. GET /?n=N answers with N bytes, of which
// chunked=1 doesn't tell the number beforehand; POST / takes bytes and answers with their number. GET /fetch?url=U
// answers with the status and the body that U answers it with, and X-Fetch-* headers go to U without that prefix. What
// its arguments lead to is fetched at the start, and written to the log. With PROTOCOL=h2c it speaks nothing but HTTP/2
// without TLS. GET /program responds with the path of the binary, which identifies the image. POST /die exits
// with code 137 before it responds.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

func main() {
	http.HandleFunc("GET /{$}", give)
	http.HandleFunc("POST /{$}", take)
	http.HandleFunc("GET /fetch", fetch)
	http.HandleFunc("GET /program", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, os.Args[0]) })
	http.HandleFunc("POST /die", func(http.ResponseWriter, *http.Request) { os.Exit(137) })
	for _, url := range os.Args[1:] {
		status, body := ask(url, http.Header{})
		fmt.Printf("%s: %d %s\n", url, status, body)
	}
	server := &http.Server{Addr: ":8080"}
	if os.Getenv("PROTOCOL") == "h2c" {
		server.Protocols = new(http.Protocols)
		server.Protocols.SetUnencryptedHTTP2(true)
	}
	log.Fatal(server.ListenAndServe())
}

func give(w http.ResponseWriter, r *http.Request) {
	left, err := strconv.ParseInt(r.FormValue("n"), 10, 64)
	if err != nil {
		http.Error(w, "n has to be a number", http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if r.FormValue("chunked") == "" {
		w.Header().Set("Content-Length", strconv.FormatInt(left, 10))
	}
	piece := make([]byte, 1<<20)
	for left > 0 {
		n, err := w.Write(piece[:min(left, int64(len(piece)))])
		if err != nil {
			return
		}
		left -= int64(n)
	}
}

func take(w http.ResponseWriter, r *http.Request) {
	// Larger pieces than io.Discard itself would take.
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, r.Body, make([]byte, 1<<20))
	if err != nil {
		return
	}
	fmt.Fprint(w, n)
}

func fetch(w http.ResponseWriter, r *http.Request) {
	header := http.Header{}
	for name, values := range r.Header {
		if to, ok := strings.CutPrefix(name, "X-Fetch-"); ok {
			header[to] = values
		}
	}
	status, body := ask(r.FormValue("url"), header)
	fmt.Fprintf(w, "%d %s", status, body)
}

func ask(url string, header http.Header) (status int, body string) {
	r, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return 0, err.Error()
	}
	r.Header = header
	answer, err := (&http.Client{Timeout: 5 * time.Second}).Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, err.Error()
	}
	return answer.StatusCode, string(text)
}
