package storage

import (
	"errors"
	"io"
	"net/http"
)

// WatchedHTTP sends HTTP requests with the function and reports each of them to the
// Watch of the request's context. It belongs below a cloud SDK's retry loop, as the
// SDK's transport.
type WatchedHTTP func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (send WatchedHTTP) RoundTrip(r *http.Request) (*http.Response, error) { return send.Do(r) }

// Do sends a request. It implements the HTTP client interfaces of AWS and Azure.
func (send WatchedHTTP) Do(r *http.Request) (*http.Response, error) {
	w := WatchOf(r.Context())
	if w == nil {
		return send(r)
	}
	w.update(func() { w.address = r.URL.Host })
	if r.Body != nil && r.Body != http.NoBody {
		r = r.WithContext(r.Context()) // A transport must not change the caller's request.
		r.Body = watchedBody{w.Reader(r.Body), r.Body}
	}
	resp, err := send(r)
	switch {
	case err != nil:
		if r.Context().Err() == nil {
			w.Failed(err)
		}
		return resp, err
	case isFailure(resp.StatusCode):
		w.Failed(errors.New("the server answered " + resp.Status))
	default:
		w.Succeeded()
	}
	if resp.Body != nil && resp.Body != http.NoBody {
		resp.Body = watchedBody{w.Reader(resp.Body), resp.Body}
	}
	return resp, nil
}

// isFailure is false for the statuses with which a healthy server answers reads of
// missing blobs and conditional writes.
func isFailure(status int) bool {
	switch status {
	case http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed, http.StatusRequestedRangeNotSatisfiable:
		return false
	}
	return status >= http.StatusBadRequest
}

type watchedBody struct {
	io.Reader
	io.Closer
}
