package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/weirstream/weir/table"
)

// syncTimeout is the longest wait of a request with ?sync=1.
const syncTimeout = 30 * time.Second

type service struct{ view *table.View[string, revenue] }

func handler(view *table.View[string, revenue]) http.Handler {
	s, mux := service{view}, http.NewServeMux()
	mux.HandleFunc("GET /revenue", s.synced(s.list))
	mux.HandleFunc("GET /revenue/{region}", s.synced(s.get))
	mux.HandleFunc("GET /changes", s.changes)
	return mux
}

// synced lets a request with ?sync=1 wait until the view has all earlier commits.
func (s service) synced(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("sync") == "1" {
			ctx, cancel := context.WithTimeout(r.Context(), syncTimeout)
			defer cancel()
			if err := s.view.Sync(ctx); err != nil {
				respond(w, nil, err)
				return
			}
		}
		next(w, r)
	}
}

func (s service) get(w http.ResponseWriter, r *http.Request) {
	result, found, err := s.view.Get(r.Context(), r.PathValue("region"))
	if err == nil && !found {
		http.Error(w, "the region has no orders", http.StatusNotFound)
		return
	}
	respond(w, result, err)
}

func (s service) list(w http.ResponseWriter, r *http.Request) {
	type item struct {
		Region string `json:"region"`
		revenue
	}
	rows, err := s.view.Scan(r.Context(), table.Range[string]{})
	items := make([]item, len(rows))
	for i, row := range rows {
		items[i] = item{row.Key, row.Value}
	}
	respond(w, items, err)
}

// changes sends the current rows, and then the rows that each state changes. A deleted row is null.
func (s service) changes(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	for update, err := range s.view.Watch(r.Context(), table.Range[string]{}) {
		if err != nil { // The client has gone, or the job has ended. A client that connects again gets a reset.
			return
		}
		rows := map[string]*revenue{}
		for _, c := range update.Changes {
			rows[c.Key] = c.New
		}
		data, _ := json.Marshal(map[string]any{"reset": update.Reset, "rows": rows}) // All values are plain.
		fmt.Fprintf(w, "data: %s\n\n", data)
		if http.NewResponseController(w).Flush() != nil {
			return
		}
	}
}

func respond(w http.ResponseWriter, result any, err error) {
	if err != nil { // The table is not ready, or Sync has failed.
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result) // The client may have gone.
}
