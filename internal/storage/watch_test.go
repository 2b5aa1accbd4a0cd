package storage_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/storage"
)

// watched runs a test in virtual time. expect checks the one current problem, or
// that there is none if want is "".
func watched(t *testing.T, test func(ctx context.Context, w *storage.Watch, expect func(want string))) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := health.NewMonitor(slog.New(slog.DiscardHandler))
		ctx, w := storage.StartWatch(health.NewContext(t.Context(), m), storage.Writing, "bucket")
		defer w.Stop()
		test(ctx, w, func(want string) {
			t.Helper()
			synctest.Wait()
			got := ""
			for _, p := range m.Problems() {
				got += p.Address + ": " + p.Cause
			}
			if got != want {
				t.Errorf("problem %q, want %q", got, want)
			}
		})
	})
}

const untilWarning = storage.StallAfter + health.RetryGrace

func TestWatchReportsAnOperationThatHangs(t *testing.T) {
	watched(t, func(_ context.Context, w *storage.Watch, expect func(string)) {
		<-time.After(untilWarning)
		expect("bucket: no response for 3s")
		w.Progress()
		expect("")
		<-time.After(untilWarning)
		expect("bucket: no response for 3s")
		w.Stop()
		<-time.After(untilWarning)
		expect("")
	})
}

// slowWriter takes the given time for each write.
type slowWriter struct{ wait func() }

func (w slowWriter) Write(p []byte) (int, error) { w.wait(); return len(p), nil }

func TestWatchBlamesTheServerOnlyForItsOwnDelays(t *testing.T) {
	watched(t, func(_ context.Context, w *storage.Watch, expect func(string)) {
		delay, want := time.Second, ""
		err := w.Producer(func(to io.Writer) error {
			<-time.After(time.Minute)
			expect("")
			_, steady := to.Write(make([]byte, 4<<20))
			delay, want = untilWarning, "bucket: no response for 3s"
			_, stalled := to.Write([]byte{1})
			return errors.Join(steady, stalled)
		})(slowWriter{func() { <-time.After(delay); expect(want) }})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestWatchReportsFailedRequestsUntilOneSucceeds(t *testing.T) {
	watched(t, func(ctx context.Context, _ *storage.Watch, expect func(string)) {
		send := func(status int, failure error) {
			_, _ = storage.WatchedHTTP(func(r *http.Request) (*http.Response, error) {
				_, _ = io.Copy(io.Discard, r.Body)
				return &http.Response{StatusCode: status, Status: http.StatusText(status)}, failure
			}).Do(httptest.NewRequestWithContext(ctx, http.MethodPut, "http://server:9000/a", strings.NewReader("data")))
		}
		send(0, errors.New("connection refused"))
		<-time.After(time.Minute)
		expect("server:9000: connection refused")
		send(http.StatusServiceUnavailable, nil)
		expect("server:9000: the server answered Service Unavailable")
		send(http.StatusNotFound, nil)
		expect("")
	})
}
