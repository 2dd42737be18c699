// App is the test app of the VM tests. It listens on $LISTEN, by default :8080, and sends a UDP packet to each of the
// comma-separated addresses in $SEND every 20 ms.
//
//	GET /allocate             allocates memory until it is killed
//	GET /connect?to=ADDRESS   opens a TCP connection
package main

import (
	"bytes"
	"cmp"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

const timeout = 3 * time.Second

func main() {
	for target := range strings.FieldsFuncSeq(os.Getenv("SEND"), func(r rune) bool { return r == ',' }) {
		go send(target)
	}
	http.HandleFunc("/{$}", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/allocate", func(http.ResponseWriter, *http.Request) {
		var held [][]byte
		for len(held) < 4096 {
			held = append(held, bytes.Repeat([]byte{1}, 1<<20))
		}
	})
	http.HandleFunc("/connect", func(w http.ResponseWriter, r *http.Request) {
		conn, err := net.DialTimeout("tcp", r.FormValue("to"), timeout)
		if err != nil {
			http.Error(w, err.Error(), http.StatusFailedDependency)
			return
		}
		conn.Close()
	})
	log.Fatal(http.ListenAndServe(cmp.Or(os.Getenv("LISTEN"), ":8080"), nil))
}

// send uses a new socket for each packet, so that no connection tracking entry decides for later ones.
func send(target string) {
	for range time.Tick(20 * time.Millisecond) {
		if conn, err := net.Dial("udp", target); err == nil {
			_, _ = conn.Write([]byte{0})
			conn.Close()
		}
	}
}
