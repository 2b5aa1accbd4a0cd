package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/weirstream/weir/connector"
)

// inFlight is the largest number of requests per subtask.
const inFlight = 100

// errRefused marks an answer that a retry would not change.
var errRefused = errors.New("refused")

// client calls the customers' servers.
type client struct {
	url  string
	http *http.Client
}

func newClient(url string) client {
	return client{url, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: inFlight}}}
}

// deliver posts an event. A crash can repeat the call, so the server must recognize the event by its id.
func (c client) deliver(ctx context.Context, m message) (message, error) {
	if connector.IsDryRun(ctx) {
		return m, nil // A rehearsal with --allow-async-calls must not reach the customers.
	}
	body, err := json.Marshal(m.Value)
	if err != nil {
		return m, err
	}
	target := c.url + "/hooks/" + url.PathEscape(m.Key)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return m, err
	}
	request.Header.Set("Content-Type", "application/json")
	for _, h := range m.Headers {
		if h.Key == "traceparent" {
			request.Header.Set(h.Key, string(h.Value))
		}
	}
	response, err := c.http.Do(request)
	if err != nil {
		return m, err
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // This only lets the transport reuse the connection.
	switch code := response.StatusCode; {
	case code < 300:
		return m, nil
	case code >= 500 || code == http.StatusRequestTimeout || code == http.StatusTooManyRequests:
		return m, fmt.Errorf("the server answered %s", response.Status)
	}
	return m, fmt.Errorf("%w with %s", errRefused, response.Status)
}
