package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
)

// startService starts a customer service on a free port of the loopback interface. The service
// refuses the first request for the customer c2.
func startService() *httptest.Server {
	names := map[string]string{"c1": "Ada", "c2": "Grace", "c3": "Edsger"}
	var refused atomic.Bool
	mux := http.NewServeMux()
	mux.HandleFunc("GET /customers/{id}", func(w http.ResponseWriter, r *http.Request) {
		switch id := r.PathValue("id"); {
		case names[id] == "":
			http.NotFound(w, r)
		case id == "c2" && !refused.Swap(true):
			http.Error(w, "try again", http.StatusServiceUnavailable)
		default:
			fmt.Fprintf(w, `{"name":%q}`, names[id])
		}
	})
	return httptest.NewServer(mux)
}
