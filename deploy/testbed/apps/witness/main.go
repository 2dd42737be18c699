// Witness is a test app that responds to every request with what it has received, as JSON: the URL, the user, its
// arguments, the parameter "d" and the content of the file parameter "table". A request with the header X-Note first
// appends that to /data/notes, if the directory exists.
package main

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

func main() { log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(report))) }

func report(w http.ResponseWriter, r *http.Request) {
	notes, _ := os.ReadFile("/data/notes")
	if note := r.Header.Get("X-Note"); note != "" {
		_ = os.WriteFile("/data/notes", append(notes, note...), 0o644)
		notes, _ = os.ReadFile("/data/notes")
	}
	w.Header().Set("X-Witness", "true")
	_ = json.NewEncoder(w).Encode(map[string]string{
		"URL":       r.RequestURI,
		"User":      r.Header.Get("X-Forwarded-User"),
		"Owner":     os.Getenv("KIOSC_USER"),
		"Arguments": strings.Join(os.Args[1:], "|"),
		"Dataset":   os.Getenv("KIOSC_P_D"),
		"Table":     download(os.Getenv("KIOSC_P_TABLE")),
		"Notes":     string(notes),
	})
}

func download(url string) string {
	if url == "" {
		return ""
	}
	response, err := (&http.Client{Timeout: 30 * time.Second}).Get(url)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	content, _ := io.ReadAll(response.Body)
	return string(content)
}
