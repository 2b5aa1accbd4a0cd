package server

import (
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"
)

// The limits of an Endpoint. docs/operate/security.md states them.
const (
	maxHeaderBytes = 64 << 10
	maxBodyBytes   = 1 << 20

	headerTimeout = 10 * time.Second
	// readTimeout covers the header and the body.
	readTimeout = 20 * time.Second
	// writeTimeout covers the handler too, so it must exceed the longest profile.
	writeTimeout = time.Minute
	idleTimeout  = 2 * time.Minute

	// Each class of routes has its own limit on concurrent requests, so that profiles or scrapes
	// cannot keep a stop out. Probes have none.
	maxAPIRequests     = 64
	maxWaitingRequests = 8
	maxPublicRequests  = 32
	maxReadRequests    = 64 // of each of the two kinds
	// maxConnections exceeds the sum of those limits, so that there is always room for a probe.
	maxConnections = 256
)

// The limits of a Server, for each kind of operation, so that checkpoints cannot keep a stop out.
const (
	maxRunningOperations = 64
	maxKeptOperations    = 10_000
)

// limitRequests serves mux, and responds with 429 to a request above the limit of its class.
func limitRequests(mux *http.ServeMux, conns *connections, warner *limitWarner) http.Handler {
	slots := map[routeClass]chan struct{}{
		apiRoute:           make(chan struct{}, maxAPIRequests),
		waitingRoute:       make(chan struct{}, maxWaitingRequests),
		publicRoute:        make(chan struct{}, maxPublicRequests),
		readRoute:          make(chan struct{}, maxReadRequests),
		committedReadRoute: make(chan struct{}, maxReadRequests),
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		class := classify(mux, r)
		if class == probeRoute {
			mux.ServeHTTP(w, r)
			return
		}
		select {
		case slots[class] <- struct{}{}:
			defer func() { <-slots[class] }()
			defer conns.protect(r.Context())()
			mux.ServeHTTP(w, r)
		default:
			warner.warn("refusing requests", "concurrent requests", cap(slots[class]))
			w.Header().Set("Retry-After", "1")
			writeRefusal(w, http.StatusTooManyRequests, fmt.Sprintf("the job is already serving %d requests of this kind: try again later", cap(slots[class])))
		}
	})
}

// limitWarner logs that a limit was reached, at most once a minute.
type limitWarner struct {
	log *slog.Logger

	mu   sync.Mutex
	last time.Time
}

func (w *limitWarner) warn(action, what string, limit int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.last) >= time.Minute {
		w.last = time.Now()
		w.log.Warn("the HTTP server has reached a limit and is "+action+": look for a client that sends too much", "of", what, "limit", limit)
	}
}

// limited returns an admit function for start that also enforces the limits on operations. It
// relies on start to hold the lock and to remove the expired results.
func (o *operations) limited(kind operationKind, admit func() error) func() error {
	return func() error {
		var kept, running int
		for _, op := range o.ops {
			if op.kind != kind {
				continue
			}
			kept++
			if op.result == nil {
				running++
			}
		}
		switch {
		case running >= maxRunningOperations:
			return httpErrorf(http.StatusTooManyRequests, "%d operations of the kind %q are in progress: wait until one has ended", running, kind)
		case kept >= maxKeptOperations:
			return httpErrorf(http.StatusTooManyRequests, "%d operations of the kind %q were requested within %v: try again later", kept, kind, resultRetention)
		}
		return admit()
	}
}
