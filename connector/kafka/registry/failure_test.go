package registry

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type transport func(*http.Request) (*http.Response, error)

func (send transport) RoundTrip(r *http.Request) (*http.Response, error) { return send(r) }

// A codec that is not bound to a job has no retry loop: each failure reaches the job, which logs it.
func TestFailureSurfacesWithinSecondsWithAddressAndCauseButNoPassword(t *testing.T) {
	t.Parallel()
	for cause, send := range map[string]transport{
		"connection refused": func(*http.Request) (*http.Response, error) { return nil, errors.New("connection refused") },
		"503 Service Unavailable": func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody}, nil
		},
		"401 Unauthorized": func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusUnauthorized, Body: http.NoBody}, nil
		},
		"deadline exceeded": func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, err := New(sr.URLs("http://reader:hush@127.0.0.1:1"), sr.HTTPClient(&http.Client{Transport: send}))
			if err != nil {
				t.Fatal(err)
			}
			c, start := newAvro[order](t, r, Subject("orders-value")), time.Now()
			_, read := c.Decode(prefix(1))
			_, write := c.Append(nil, order{})
			for _, err := range []error{read, write} {
				if !errors.Is(err, codec.ErrUnavailable) || !strings.Contains(err.Error(), "127.0.0.1:1") || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "hush") {
					t.Errorf("%s: error %v", cause, err)
				}
			}
			if took := time.Since(start); took > 20*time.Second {
				t.Errorf("%s: two failures took %v of virtual time", cause, took)
			}
		})
	}
}

func TestInvalidURLIsRefusedWithoutItsPassword(t *testing.T) {
	t.Parallel()
	if _, err := New(sr.URLs("http://reader:hush/ hush@127.0.0.1:1")); err == nil || strings.Contains(err.Error(), "hush") {
		t.Errorf("error %v", err)
	}
}

func TestInferredSchemaThatLosesAFieldIsRefused(t *testing.T) {
	t.Parallel()
	type (
		embeds struct {
			time.Time
			N int
		}
		names struct {
			time.Time `avro:"at"`
			N         int
		}
	)
	r := client(t, "http://127.0.0.1:1")
	_, err := Avro[embeds](r, Subject("s"))
	expect.Error(t, err, "embeds.Time")
	newAvro[names](t, r, Subject("s"))
	newAvro[embeds](t, r)

	type (
		base    struct{ ID, Name string }
		shadows struct {
			base
			ID int64
		}
	)
	newAvro[shadows](t, r, Subject("s"))

	type (
		tagged struct {
			Key string `avro:"ID"`
		}
		displaced struct {
			tagged
			ID int64
		}
	)
	if _, err := Avro[displaced](r, Subject("s")); err == nil {
		t.Error("accepted a type whose own field loses its name to the tag of an embedded field")
	}
}
