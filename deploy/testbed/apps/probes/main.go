// Command probes serves its working directory for the browser isolation test. The query parameter redirect selects a
// redirect, and header-coop the response's Cross-Origin-Opener-Policy.
package main

import (
	"log"
	"net/http"
)

func main() {
	files := http.FileServer(http.Dir("."))
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if policy := r.FormValue("header-coop"); policy != "" {
			w.Header().Set("Cross-Origin-Opener-Policy", policy)
		}
		if target := r.FormValue("redirect"); target != "" {
			http.Redirect(w, r, target, http.StatusFound)
			return
		}
		w.Header().Set("Cache-Control", "max-age=3600")
		files.ServeHTTP(w, r)
	})))
}
