package registry

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/health"
)

func TestUnavailableRegistryShowsInTheStatus(t *testing.T) {
	t.Parallel()
	for cause, send := range map[string]transport{
		"connection refused": func(*http.Request) (*http.Response, error) { return nil, errors.New("connection refused") },
		"no answer": func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, err := New(sr.URLs("http://reader:hush@127.0.0.1:1"), sr.HTTPClient(&http.Client{Transport: send}))
			if err != nil {
				t.Fatal(err)
			}
			m := health.NewMonitor(slog.New(slog.DiscardHandler))
			ctx, cancel := context.WithCancel(health.NewContext(t.Context(), m))
			c := newAvro[order](t, r, Subject("orders-value")).(codec.ContextBinder[order]).WithContext(ctx)
			errs := make(chan error, 2)
			go func() { _, err := c.Decode(prefix(1)); errs <- err }()
			go func() { _, err := c.Append(nil, order{}); errs <- err }()
			<-time.After(4 * time.Second)
			problems := m.Problems()
			if len(problems) != 2 {
				t.Errorf("%s: problems %+v, want one for reading and one for writing", cause, problems)
			}
			for _, p := range problems {
				if !strings.Contains(p.Address, "127.0.0.1:1") || !strings.Contains(p.Cause, cause) || strings.Contains(p.Address+p.Cause, "hush") {
					t.Errorf("%s: problem %+v", cause, p)
				}
			}
			cancel()
			canceled := time.Now()
			for range 2 {
				if err := <-errs; !errors.Is(err, codec.ErrUnavailable) || time.Since(canceled) > 0 {
					t.Errorf("%s: error %v, %v after the cancellation", cause, err, time.Since(canceled))
				}
			}
		})
	}
}
