// Command folder serves its working directory, and starts within milliseconds. PUT writes a file.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
)

func main() {
	http.Handle("GET /", http.FileServer(http.Dir(".")))
	http.HandleFunc("PUT /{path...}", func(w http.ResponseWriter, r *http.Request) {
		content, err := io.ReadAll(r.Body)
		if err == nil {
			err = os.WriteFile(r.PathValue("path"), content, 0o644)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}
