package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/weirstream/weir/internal/control/rest"
)

// routeClass determines whether a route needs the token, and which limit applies to its requests.
type routeClass int

const (
	// apiRoute is the class of every route that classify does not name, and of unknown paths.
	apiRoute routeClass = iota
	// waitingRoute is a route of the API whose requests wait for many seconds.
	waitingRoute
	// readRoute and committedReadRoute are live reads, of which the second waits for a checkpoint or a source.
	readRoute
	committedReadRoute
	// publicRoute and probeRoute need no token.
	publicRoute
	probeRoute
)

// classify returns the class of the route that mux selects for r. It compares the route's pattern
// and not the path, so no spelling of a path can reach a handler of another class.
func classify(mux *http.ServeMux, r *http.Request) routeClass {
	switch _, pattern := mux.Handler(r); pattern {
	case "GET /healthz", "GET /readyz":
		return probeRoute
	case "GET /metrics", "GET /{$}", "GET /assets/":
		return publicRoute
	case "GET /weir/sample", "GET /v1/weir/sample", "GET /weir/profile", "GET /v1/weir/profile":
		return waitingRoute
	case "GET /weir/state/{operator}", "GET /v1/weir/state/{operator}":
		return classOfRead(r, "committed")
	case "GET /weir/state/{operator}/rows", "GET /v1/weir/state/{operator}/rows":
		return classOfRead(r, "sync")
	}
	return apiRoute
}

// classOfRead returns the class of a live read that waits if a parameter is true.
func classOfRead(r *http.Request, parameter string) routeClass {
	if waits, _ := isSet(r, parameter); waits { // The handler reports an invalid value.
		return committedReadRoute
	}
	return readRoute
}

// requireToken passes a request to next if its route in mux is public or it has the token.
func requireToken(mux *http.ServeMux, token func() string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if class := classify(mux, r); class == publicRoute || class == probeRoute {
			next.ServeHTTP(w, r)
			return
		}
		scheme, sent, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		sent = strings.TrimSpace(sent)
		switch {
		case !strings.EqualFold(scheme, "Bearer") || sent == "":
			w.Header().Set("WWW-Authenticate", rest.Challenge)
			writeRefusal(w, http.StatusUnauthorized, `the job requires a token: send the header "Authorization: Bearer TOKEN"`)
		case !sameToken(sent, token()):
			w.Header().Set("WWW-Authenticate", rest.Challenge+`, error="invalid_token"`)
			writeRefusal(w, http.StatusUnauthorized, "the token is wrong: send that of the job's option http.token or http.token-file, or else the generated token, whose file the job's log names")
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// sameToken compares hashes in constant time, which reveals neither a common prefix nor the length.
func sameToken(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

// writeRefusal responds with an error in the format of the API.
func writeRefusal(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "application/json; charset=UTF-8")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(rest.Errors{Errors: []string{text}}) // It fails only if the client is gone.
}
