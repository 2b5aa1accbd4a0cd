//go:build long

package reports

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// marker is in every record, key and secret. It is a number, so that it fits each type of field.
const marker = "7357424299"

// markedText is a value with the marker that no parser accepts. Its quote tests the escaping of messages.
const markedText = `x"y` + marker

// leakScenario provokes one kind of bad record in the operator "op".
type leakScenario struct {
	// prepare creates the input and returns the job.
	prepare func(t *testing.T) func(*stream.Job)
	// cause is the part of the message that must remain.
	cause string
	// canSetAside is true if the record fails the job, unless bad-records.op.dir is set.
	canSetAside bool
}

// searchForMarker runs each scenario without and with bad-records.log-content. The second run shows that the marker
// would have been found.
func searchForMarker(t *testing.T, scenarios map[string]leakScenario) {
	for name, s := range scenarios {
		for _, setAside := range []bool{false, true} {
			if setAside && !s.canSetAside {
				continue
			}
			t.Run(fmt.Sprintf("%s/set aside %t", name, setAside), func(t *testing.T) {
				t.Parallel()
				var opts []runner.Option
				if setAside {
					opts = append(opts, runner.WithOption("bad-records.op.dir", t.TempDir()))
				}
				for line := range strings.Lines(s.shown(t, opts...)) {
					if strings.Contains(line, marker) {
						t.Errorf("the job shows the marker: %.1000s", line)
					}
				}
				opts = append(opts, runner.WithOption("bad-records.log-content", "true"))
				if shown := s.shown(t, opts...); !strings.Contains(shown, marker) {
					t.Errorf("the job hides the marker despite bad-records.log-content:\n%.3000s", shown)
				}
			})
		}
	}
}

// logBuffer is a log that a test reads while the job writes it.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.WriteString(strings.ReplaceAll(string(line), `\"`, `"`))
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

var probesURL = regexp.MustCompile(`serving metrics and probes.* url=(\S+)`)

// shown runs the job until it has reported the cause. It returns the log, the answers of the open routes and the error.
func (s leakScenario) shown(t *testing.T, opts ...runner.Option) string {
	t.Helper()
	var log logBuffer
	build := s.prepare(t)
	opts = slices.Concat(opts, []runner.Option{
		runner.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))),
		runner.WithParallelism(1),
		runner.WithOption("metrics.address", "127.0.0.1:0"),
		runner.WithOption("execution.checkpointing.dir", t.TempDir()),
		runner.WithOption("execution.checkpointing.interval", "100 ms"),
		// A failed job waits for its restart, and serves its routes meanwhile.
		runner.WithOption("restart-strategy.type", "fixed-delay"),
		runner.WithOption("restart-strategy.fixed-delay.delay", "1 h"),
	})
	job, err := runner.Start(t.Context(), "test", func(j *stream.Job) {
		build(j)
		keepRunning(j)
	}, opts...)
	expect.NoError(t, err)

	waiting, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !strings.Contains(log.String(), s.cause) && !hasEnded(job) && waiting.Err() == nil {
		backoff.Sleep(waiting, 5*time.Millisecond)
	}
	var routes strings.Builder
	for _, route := range []string{"/metrics", "/healthz", "/readyz"} {
		body, err := httpGet(t.Context(), probesURL.FindStringSubmatch(log.String())[1]+route)
		if err != nil { // A fatal error ends the job, which closes its server.
			select {
			case <-job.Done():
			case <-waiting.Done():
				t.Errorf("GET %s: %v", route, err)
			}
		}
		routes.Write(body)
	}
	job.Cancel()
	failure := job.Wait()
	messages := fmt.Sprintln(log.String(), failure)
	if !strings.Contains(messages, s.cause) {
		t.Fatalf("the job has not reported %q:\n%s", s.cause, messages)
	}
	return messages + routes.String()
}

// keepRunning adds a source that never ends.
func keepRunning(j *stream.Job) {
	idle := funcsource.Receive(func(ctx context.Context, _ funcsource.Emit[string]) error {
		<-ctx.Done()
		return ctx.Err()
	})
	discard(stream.From(j, "idle", idle), "idle-out")
}

func hasEnded(job *runner.Handle) bool {
	select {
	case <-job.Done():
		return true
	default:
		return false
	}
}

func httpGet(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	return io.ReadAll(answer.Body)
}
