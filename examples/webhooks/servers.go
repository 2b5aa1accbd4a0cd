package main

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync"
)

// servers imitates the customers' servers. That of bob is down until repair is called, and that of cy is gone.
type servers struct {
	mu       sync.Mutex
	repaired bool
	// received holds the ids of each customer's events, in the order of their first arrival.
	received map[string][]string
}

func newServers() *servers { return &servers{received: map[string][]string{}} }

func (s *servers) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /hooks/{customer}", func(w http.ResponseWriter, r *http.Request) {
		var e event
		if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.WriteHeader(s.receive(r.PathValue("customer"), e))
	})
	return mux
}

// receive returns the status of the answer.
func (s *servers) receive(customer string, e event) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case customer == "cy":
		return http.StatusGone
	case customer == "bob" && !s.repaired:
		return http.StatusServiceUnavailable
	case !slices.Contains(s.received[customer], e.ID):
		s.received[customer] = append(s.received[customer], e.ID)
	}
	return http.StatusNoContent
}

func (s *servers) repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repaired = true
}

func (s *servers) eventsOf(customer string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.received[customer])
}
