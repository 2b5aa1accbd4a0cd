package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/redact"
)

// Client calls the REST API of a job or of a Flink cluster. It is safe for concurrent use. Each
// request, except those of Send, times out after 30 seconds.
type Client struct {
	// base has no credentials, so that no message shows them.
	base string
	user *url.Userinfo
	http *http.Client
	// token is nil if the client has no token. challenged is true once the server has asked for it.
	token      func() (string, error)
	challenged atomic.Bool
	// proxyTokenFile is as in Credentials.
	proxyTokenFile string
}

// NewClient returns a client for the server at base, which is a URL such as "http://127.0.0.1:8081"
// or just HOST:PORT. It does not connect. Credentials in the URL are sent by basic authentication.
func NewClient(base string) (*Client, error) {
	if !strings.Contains(base, "://") {
		base = "http://" + base
	}
	u, err := url.Parse(base)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("invalid job address %q: must be HOST:PORT or http://HOST:PORT", redact.URL(base))
	}
	user := u.User
	u.User, u.Fragment = nil, "" // A link to Flink's dashboard has a fragment.
	return &Client{base: strings.TrimSuffix(u.String(), "/"), user: user, http: &http.Client{
		// A client usually makes only a few requests, so connections are not reused.
		Transport: &http.Transport{DisableKeepAlives: true, Proxy: http.ProxyFromEnvironment},
	}}, nil
}

// Address returns the server's URL without credentials.
func (c *Client) Address() string { return c.base }

const requestTimeout = 30 * time.Second

// RefusedError is the error for a response whose status is not 2xx.
type RefusedError struct {
	// Code is the HTTP status code.
	Code int
	// Text is the server's error message, or the URL and status if it sent none.
	Text string
}

func (e *RefusedError) Error() string { return e.Text }

// maxResponseBytes limits the size of a response. A job has at most a few hundred vertices.
const maxResponseBytes = 64 << 20

// maxReads is how often Call sends a GET request that Flink cancels.
const maxReads = 10

// Call sends a request, with body as JSON unless it is nil, and decodes the response into out. It
// repeats a GET request that Flink has canceled.
func (c *Client) Call(ctx context.Context, method, path string, body, out any) error {
	var sent io.Reader
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			return err
		}
		sent = bytes.NewReader(data)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for reads := 1; ; reads++ {
		err := c.Send(ctx, method, path, "application/json", sent, out)
		if method != http.MethodGet || !canceledByFlink(err) {
			return err
		}
		if reads == maxReads {
			return &RefusedError{Code: http.StatusInternalServerError, Text: fmt.Sprintf(
				"Flink has canceled %d requests for %s%s, probably because its JobManager is overloaded; try again, or raise the cluster's web.refresh-interval",
				reads, c.base, path)}
		}
	}
}

// canceledByFlink reports whether Flink has canceled a request. Flink cancels a read of a job that is
// pending for longer than web.refresh-interval as soon as another client asks for that job.
func canceledByFlink(err error) bool {
	refused, ok := errors.AsType[*RefusedError](err)
	return ok && refused.Code == http.StatusInternalServerError && strings.Contains(refused.Text, "java.util.concurrent.CancellationException")
}

// Send sends a request with a body of any type and decodes the response into out. Only ctx limits
// its duration.
func (c *Client) Send(ctx context.Context, method, path, contentType string, body io.Reader, out any) error {
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", contentType)
	if c.user != nil {
		password, _ := c.user.Password()
		req.SetBasicAuth(c.user.Username(), password)
	}
	resp, err := c.do(req)
	if err != nil {
		return c.explainTLS(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return fmt.Errorf("%s %s%s: %w", method, c.base, path, err)
	}
	if resp.StatusCode/100 != 2 {
		return c.refused(resp, data)
	}
	if err := json.Unmarshal(data, out); err != nil {
		return fmt.Errorf("%s%s did not return the response of a Weir job or a Flink cluster: %w", c.base, path, err)
	}
	return nil
}

func (c *Client) refused(resp *http.Response, data []byte) error {
	e := &RefusedError{Code: resp.StatusCode, Text: fmt.Sprintf("%s: %s", resp.Request.URL, resp.Status)}
	var told Errors
	if err := json.Unmarshal(data, &told); err == nil && len(told.Errors) > 0 {
		e.Text = strings.Join(told.Errors, "\n")
	}
	switch {
	case asksForToken(resp):
		e.Text = c.explainChallenge(resp)
	case resp.StatusCode == http.StatusUnauthorized:
		e.Text += "; give valid credentials in the URL, as https://USER:PASSWORD@HOST, or a valid token with --flink-token-file"
	case resp.StatusCode/100 == 3 && c.proxyTokenFile != "":
		e.Text += "; the token is not sent along a redirect: use the final address, and check that the token is valid"
	}
	if bytes.HasPrefix(data, []byte("Client sent an HTTP request to an HTTPS server")) { // from net/http
		e.Text = "the server uses TLS: use the address https://" + resp.Request.URL.Host
	}
	return e
}

// Jobs returns a summary of the server's jobs.
func (c *Client) Jobs(ctx context.Context) (doc JobsOverview, err error) {
	err = c.Call(ctx, http.MethodGet, "/jobs/overview", nil, &doc)
	return doc, err
}

// Job returns the details of a job.
func (c *Client) Job(ctx context.Context, id string) (doc Job, err error) {
	err = c.Call(ctx, http.MethodGet, "/jobs/"+url.PathEscape(id), nil, &doc)
	return doc, err
}

// Checkpoints returns the checkpoint statistics and history of a job.
func (c *Client) Checkpoints(ctx context.Context, id string) (doc Checkpoints, err error) {
	err = c.Call(ctx, http.MethodGet, "/jobs/"+url.PathEscape(id)+"/checkpoints", nil, &doc)
	return doc, err
}

// Kind is the kind of an asynchronous operation, as it appears in the URL path.
type Kind string

// The kinds of operations. The result of a stop is available under KindSavepoint.
const (
	KindSavepoint  Kind = "savepoints"
	KindCheckpoint Kind = "checkpoints"
)

// Savepoint triggers a savepoint and returns the id of the operation.
func (c *Client) Savepoint(ctx context.Context, id string, r SavepointRequest) (trigger string, err error) {
	return c.trigger(ctx, id, string(KindSavepoint), r)
}

// Stop triggers a stop with a savepoint and returns the id of the operation.
func (c *Client) Stop(ctx context.Context, id string, r StopRequest) (trigger string, err error) {
	return c.trigger(ctx, id, "stop", r)
}

// Checkpoint triggers a checkpoint and returns the id of the operation.
func (c *Client) Checkpoint(ctx context.Context, id string, r CheckpointRequest) (trigger string, err error) {
	return c.trigger(ctx, id, string(KindCheckpoint), r)
}

func (c *Client) trigger(ctx context.Context, id, what string, body any) (string, error) {
	var doc Accepted
	err := c.Call(ctx, http.MethodPost, "/jobs/"+url.PathEscape(id)+"/"+what, body, &doc)
	return doc.RequestID, err
}

// Status returns the current status of an operation.
func (c *Client) Status(ctx context.Context, id string, kind Kind, trigger string) (doc TriggerStatus, err error) {
	err = c.Call(ctx, http.MethodGet, fmt.Sprintf("/jobs/%s/%s/%s", url.PathEscape(id), kind, url.PathEscape(trigger)), nil, &doc)
	return doc, err
}

// Cancel requests that the job end without a snapshot. It does not wait; see WaitForEnd.
func (c *Client) Cancel(ctx context.Context, id string) error {
	return c.Call(ctx, http.MethodPatch, "/jobs/"+url.PathEscape(id)+"?mode=cancel", nil, &Empty{})
}

// The polling interval of Wait and WaitForEnd grows from firstPoll to lastPoll.
const (
	firstPoll = 20 * time.Millisecond
	lastPoll  = time.Second
)

// Wait polls until the operation completes, a request fails or ctx ends. If the operation itself
// failed, the error is nil and Operation.FailureCause is set.
func (c *Client) Wait(ctx context.Context, id string, kind Kind, trigger string) (Operation, error) {
	for delay := backoff.New(firstPoll, lastPoll); ; {
		st, err := c.Status(ctx, id, kind, trigger)
		switch {
		case err != nil:
			return Operation{}, err
		case st.Done():
			return *st.Operation, nil
		}
		if !delay.Wait(ctx) {
			return Operation{}, context.Cause(ctx)
		}
	}
}

// WaitForEnd polls until the job has ended or its process no longer responds. It returns the last
// state that it saw, or "" if it saw none.
func (c *Client) WaitForEnd(ctx context.Context, id string) (state JobState, err error) {
	for delay := backoff.New(firstPoll, lastPoll); ; {
		var job struct { // Job cannot hold Flink's metrics, which may be "NaN".
			State JobState `json:"state"`
		}
		failure := c.Call(ctx, http.MethodGet, "/jobs/"+url.PathEscape(id), nil, &job)
		switch {
		case ctx.Err() != nil:
			return state, context.Cause(ctx)
		case gone(failure):
			return state, nil
		case failure != nil:
			return state, failure
		case job.State.Ended():
			return job.State, nil
		}
		state = job.State
		if !delay.Wait(ctx) {
			return state, context.Cause(ctx)
		}
	}
}

// gone reports whether err indicates that the job's process has exited: there is no valid response,
// or the server at the address does not know the job.
func gone(err error) bool {
	var says *RefusedError
	return err != nil && !Denied(err) && (!errors.As(err, &says) || says.Code == http.StatusNotFound)
}
