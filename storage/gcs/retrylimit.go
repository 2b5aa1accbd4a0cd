package gcs

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"

	gcloud "cloud.google.com/go/storage"
	"google.golang.org/api/googleapi"
)

// retryLimiter is a transport that limits how often a request is sent. The client counts the tries
// in a header and enforces the limit itself, except for uploads, which it retries until their
// context ends.
type retryLimiter struct{ http.RoundTripper }

var attemptOf = regexp.MustCompile(`gccl-attempt-count/(\d+)`)

func (b retryLimiter) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := b.RoundTripper.RoundTrip(r)
	m := attemptOf.FindStringSubmatch(r.Header.Get("X-Goog-Api-Client"))
	if m == nil {
		return answer, err
	}
	if n, bad := strconv.Atoi(m[1]); bad != nil || n < attempts {
		return answer, err
	}
	switch {
	case err != nil:
		return nil, exhausted{err}
	case gcloud.ShouldRetry(&googleapi.Error{Code: answer.StatusCode}):
		text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<10)) // The text is only for the message.
		_ = answer.Body.Close()
		return nil, exhausted{fmt.Errorf("%s: %s", answer.Status, text)}
	}
	return answer, nil
}

// exhausted wraps the error of a request's last allowed try.
type exhausted struct{ error }

func (e exhausted) Unwrap() error { return e.error }

func (e exhausted) Error() string { return fmt.Sprintf("after %d attempts: %v", attempts, e.error) }

// shouldRetry reports whether the client should retry a request after err.
func shouldRetry(err error) bool {
	var last exhausted
	return !errors.As(err, &last) && gcloud.ShouldRetry(err)
}
