// Reader is a test app that responds with one line for each of its arguments: $NAME is a variable, a URL is downloaded,
// and anything else is a file, beside which it must be able to write unless that is a dependency. As /bin/sh, it stands
// in for an install command.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

func main() {
	if os.Args[1] == "-c" {
		if err := os.WriteFile("/kiosc-deps/package", []byte("installed"), 0o644); err != nil {
			log.Fatal(err)
		}
		return
	}
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for _, argument := range os.Args[1:] {
			content, err := read(argument)
			if err != nil {
				content = []byte(err.Error())
			}
			fmt.Fprintf(w, "%s\n", content)
		}
	})))
}

func read(argument string) ([]byte, error) {
	switch {
	case strings.HasPrefix(argument, "$"):
		return []byte(os.Getenv(argument[1:])), nil
	case strings.HasPrefix(argument, "http://"):
		response, err := (&http.Client{Timeout: 10 * time.Second}).Get(argument)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		return io.ReadAll(response.Body)
	case !strings.HasPrefix(argument, "/kiosc-deps/"):
		if err := os.WriteFile(argument+".new", nil, 0o644); err != nil {
			return nil, err
		}
	}
	return os.ReadFile(argument)
}
