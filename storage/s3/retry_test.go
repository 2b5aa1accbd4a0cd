//go:build long

package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// openOn opens a storage whose requests go to h without a network, so that it can run in virtual time.
func openOn(t *testing.T, h http.HandlerFunc, options ...func(*s3.Options)) storage.Blobs {
	return openWith(t, Storage(append(options, func(o *s3.Options) {
		o.Credentials = aws.AnonymousCredentials{}
		o.HTTPClient = storage.WatchedHTTP(func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			h(w, r)
			return w.Result(), nil
		})
	})...), "s3://bucket?endpoint=http://127.0.0.1:1")
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func TestNumberOfTries(t *testing.T) {
	none := func(*s3.Options) {}
	for name, c := range map[string]struct {
		variable, profile string
		option            func(*s3.Options)
		tries             int
	}{
		"default":  {"", "", none, 10},
		"profile":  {"", "max_attempts = 4", none, 4},
		"variable": {"6", "max_attempts = 4", none, 6},
		"option":   {"6", "", func(o *s3.Options) { o.RetryMaxAttempts = 2 }, 2},
		"retryer":  {"6", "", func(o *s3.Options) { o.Retryer = aws.NopRetryer{} }, 1},
	} {
		config := filepath.Join(t.TempDir(), "config")
		expect.NoError(t, os.WriteFile(config, []byte("[default]\n"+c.profile), 0o600))
		t.Setenv("AWS_CONFIG_FILE", config)
		t.Setenv("AWS_PROFILE", "")
		t.Setenv("AWS_MAX_ATTEMPTS", c.variable)
		for status, code := range map[int]string{500: "InternalError", 503: "SlowDown"} {
			synctest.Test(t, func(t *testing.T) {
				tries := 0
				b := openOn(t, func(w http.ResponseWriter, _ *http.Request) { tries++; refuse(w, status, code) }, c.option)
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				expect.Error(t, b.PutIfAbsent(ctx, "a", nil), code)
				if tries != c.tries {
					t.Errorf("%s: %d tries after %s, want %d", name, tries, code, c.tries)
				}
			})
		}
	}
}

// The first try has taken effect unless a rival was earlier, but only the ninth gets an answer.
func TestConditionalWriteThroughAnOutage(t *testing.T) {
	const nonceHeader = "X-Amz-Meta-Weir-Put"
	t.Setenv("AWS_MAX_ATTEMPTS", "10")
	for stored, want := range map[string]error{"": nil, "rival": storage.ErrExists} {
		synctest.Test(t, func(t *testing.T) {
			tries := 0
			b := openOn(t, func(w http.ResponseWriter, r *http.Request) {
				tries++
				if r.Method == http.MethodPut && (stored == "" || r.Header.Get("If-None-Match") != "*") {
					stored = r.Header.Get(nonceHeader)
				}
				switch {
				case r.Method == http.MethodHead:
					w.Header().Set(nonceHeader, stored)
				case tries < 9:
					refuse(w, 500, "InternalError")
				default:
					refuse(w, 412, "PreconditionFailed")
				}
			})
			if err := b.PutIfAbsent(t.Context(), "a", nil); !errors.Is(err, want) {
				t.Errorf("error %v, want %v", err, want)
			}
		})
	}
}

// The lease relies on its deadlines.
func TestRetriesEndAtTheDeadline(t *testing.T) {
	t.Setenv("AWS_MAX_ATTEMPTS", "1000")
	synctest.Test(t, func(t *testing.T) {
		deadline := time.Now().Add(10 * time.Second)
		ctx, cancel := context.WithDeadline(t.Context(), deadline)
		defer cancel()
		b := openOn(t, func(w http.ResponseWriter, _ *http.Request) {
			if time.Now().After(deadline) {
				t.Error("a request was sent after the deadline")
			}
			refuse(w, 503, "SlowDown")
		})
		expect.ErrorIs(t, b.PutIfAbsent(ctx, "a", nil), context.DeadlineExceeded)
	})
}
