package server

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/runner/embedded"
)

// Job is the server's view of a job. All methods may be called from any goroutine, even after the
// job has ended.
type Job interface {
	Status() embedded.Status
	Plan() *graph.Plan
	History() local.History
	// The methods that take a snapshot block until the snapshot is done or the job has ended. An
	// empty dir selects the default directory. If a method returns both a path and an error, the
	// savepoint at that path is complete despite the error.
	Checkpoint(ctx context.Context) (id int64, err error)
	Savepoint(ctx context.Context, dir string) (path string, err error)
	StopWithSavepoint(ctx context.Context, dir string) (path string, err error)
	DrainWithSavepoint(ctx context.Context, dir string) (path string, err error)
	SavepointWith(ctx context.Context, o local.SavepointOptions) (path string, err error)
	// Dispose deletes a savepoint, unless a ledger shows that a job needs it.
	Dispose(ctx context.Context, path string) error
}

// Config configures a Server.
type Config struct {
	Job Job
	// Recorder provides the documents under /weir. The default is a recorder without a job.
	Recorder *observe.Recorder
	// Cancel ends the job without a snapshot. It does not block.
	Cancel func()
	// Checkpoints are the effective options.
	Checkpoints checkpoint.Options
	// StateBackend is heap or lsm.
	StateBackend string
	// RuntimeDirs are the directories in which the jobs on this machine register. Before the server
	// deletes a savepoint, it asks those jobs whether they need it.
	RuntimeDirs []string
	// Token returns the token with which the server asks those jobs that have a configured token. It may be nil.
	Token func() string
	// SavepointDirs are the directories and URLs below which requests may write and delete
	// savepoints, in addition to Checkpoints.SavepointDir. If there are none, there is no limit.
	SavepointDirs []string
	// Version is the version of Weir.
	Version string
	// Logger logs the operations that clients request. The default discards the log.
	Logger *slog.Logger
	// Now is the wall clock. Default: the system's.
	Now func() time.Time
}

// Server serves the REST API of one job. It is safe for concurrent use.
type Server struct {
	Config
	id            string
	ops           *operations
	snapshotPolls polls
	// inspections ends the samples and profiles in progress.
	inspections    context.Context
	endInspections context.CancelFunc

	mu sync.Mutex
	// canceled is true once Cancel has been called.
	canceled bool
}

// New returns a server and assigns the job a random id. The caller must call Close.
func New(cfg Config) *Server {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Recorder == nil {
		cfg.Recorder = observe.NewRecorder(cfg.Now)
	}
	s := &Server{Config: cfg, id: newID(), ops: newOperations(cfg.Now)}
	s.inspections, s.endInspections = context.WithCancel(context.Background())
	return s
}

// newID returns 32 random hexadecimal digits.
func newID() string {
	var id [16]byte
	rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// ID returns the job id, 32 hexadecimal digits. The id differs for each process that runs the job.
func (s *Server) ID() string { return s.id }

// Linger blocks until every operation has ended and a client has fetched its result, or until ctx
// ends. Call it after the job has ended and before the HTTP server shuts down. Samples and profiles
// in progress end at once, with their results so far. A client that polls the snapshots gets them
// once more, so that it sees how the last one has ended.
func (s *Server) Linger(ctx context.Context) {
	s.endInspections()
	s.snapshotPolls.awaitNext(ctx)
	s.ops.linger(ctx)
}

// Close cancels the operations in progress and waits for them to return.
func (s *Server) Close() {
	s.endInspections()
	s.ops.close()
}

// Router is the part of http.ServeMux that Register uses. A test can thus list the routes.
type Router interface {
	Handle(pattern string, handler http.Handler)
}

// Register adds the routes to mux, each with and without the prefix /v1.
func (s *Server) Register(mux Router) {
	for _, r := range []struct {
		method, path string
		handle       func(*http.Request) (any, error)
	}{
		{"GET", "/overview", s.overview},
		{"GET", "/config", s.config},
		{"GET", "/jobs", s.jobs},
		{"GET", "/jobs/overview", s.jobsOverview},
		{"GET", "/jobs/{job}", s.ofJob(s.job)},
		{"GET", "/jobs/{job}/status", s.ofJob(s.status)},
		{"GET", "/jobs/{job}/plan", s.ofJob(s.plan)},
		{"GET", "/jobs/{job}/exceptions", s.ofJob(s.exceptions)},
		{"GET", "/jobs/{job}/checkpoints", s.ofJob(s.checkpoints)},
		{"GET", "/jobs/{job}/checkpoints/config", s.ofJob(s.checkpointConfig)},
		{"POST", "/jobs/{job}/checkpoints", s.ofJob(s.triggerCheckpoint)},
		{"GET", "/jobs/{job}/checkpoints/{trigger}", s.ofJob(s.operation)},
		{"POST", "/jobs/{job}/savepoints", s.ofJob(s.triggerSavepoint)},
		{"GET", "/jobs/{job}/savepoints/{trigger}", s.ofJob(s.operation)},
		{"POST", "/jobs/{job}/stop", s.ofJob(s.triggerStop)},
		{"PATCH", "/jobs/{job}", s.ofJob(s.cancel)},
		{"POST", "/savepoint-disposal", s.triggerDisposal},
		{"GET", "/savepoint-disposal/{trigger}", s.operation},
		{"GET", "/weir/status", s.report},
		{"GET", "/weir/history", s.history},
		{"GET", "/weir/snapshots", s.snapshots},
		{"GET", "/weir/attempts", s.attempts},
		{"GET", "/weir/sample", s.sample},
		{"GET", "/weir/profile", s.profile},
		{"GET", "/weir/state/{operator}", s.keyState},
		{"GET", "/weir/state/{operator}/rows", s.tableRows},
	} {
		for _, prefix := range []string{"", "/v1"} {
			mux.Handle(r.method+" "+prefix+r.path, s.jsonHandler(r.handle))
		}
	}
	mux.Handle("GET /openapi.yaml", http.HandlerFunc(serveOpenAPI))
}

// ofJob wraps a handler and responds with 404 if the path has the id of another job.
func (s *Server) ofJob(handle func(*http.Request) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		if id := r.PathValue("job"); id != s.id {
			return nil, httpErrorf(http.StatusNotFound, "job %s is not running here; this server runs job %s (%s)", id, s.id, s.Job.Status().Job)
		}
		return handle(r)
	}
}

// httpError is an error with the HTTP status code of its response.
type httpError struct {
	code int
	text string
}

func (p *httpError) Error() string { return p.text }

func httpErrorf(code int, format string, args ...any) error {
	return &httpError{code, fmt.Sprintf(format, args...)}
}

// jsonHandler adapts a handler so that its result or error is written as JSON.
func (s *Server) jsonHandler(handle func(*http.Request) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if st, ok := respond(w, r, handle, s.Logger).(rest.TriggerStatus); ok && st.Done() {
			s.ops.seen(r.PathValue("trigger"))
		}
	})
}

// respond writes the result of handle. It returns the document, or nil if it could not be written.
func respond(w http.ResponseWriter, r *http.Request, handle func(*http.Request) (any, error), log *slog.Logger) any {
	r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
	doc, err := handle(r)
	code := http.StatusOK
	var p *httpError
	switch {
	case errors.As(err, &p):
		code, doc = p.code, rest.Errors{Errors: []string{redact.Message(p.text)}}
	case err != nil:
		code, doc = http.StatusInternalServerError, rest.Errors{Errors: []string{redact.Message(err.Error())}}
	case r.Method != http.MethodGet:
		code = http.StatusAccepted
	}
	w.Header().Set("Content-Type", "application/json; charset=UTF-8")
	if state, ok := doc.(streamed); ok {
		if state.writeTo(w) != nil {
			return nil
		}
		return doc
	}
	data, err := json.Marshal(doc)
	if err != nil {
		log.Error("encoding a response", "path", r.URL.Path, "error", err)
		code, data = http.StatusInternalServerError, []byte(`{"errors":["the response cannot be encoded as JSON"]}`)
	}
	w.WriteHeader(code)
	if _, err := io.WriteString(w, maskSecrets(doc, string(data))); err != nil {
		return nil
	}
	return doc
}

// recordMember matches the members with the content of a failed record. It cannot match inside a string,
// where quotes are escaped.
var recordMember = regexp.MustCompile(`[{,]"(?:failed-)?record":"(?:[^"\\]|\\.)*"`)

// maskSecrets masks the secrets in the JSON of a document, except in users' data. Masking is the default,
// so that a new member cannot leak a secret.
func maskSecrets(doc any, text string) string {
	switch doc.(type) {
	case rest.Sample:
		return text
	case rest.Report, rest.Attempts:
		var out strings.Builder
		done := 0
		for _, record := range recordMember.FindAllStringIndex(text, -1) {
			out.WriteString(redact.Text(text[done:record[0]]) + text[record[0]:record[1]])
			done = record[1]
		}
		return out.String() + redact.Text(text[done:])
	}
	return redact.Text(text)
}

// readBody decodes the JSON body of a request into doc, and leaves doc unchanged if there is no
// body. Unknown fields are ignored, because Flink's clients may send more fields.
func readBody(r *http.Request, doc any) error {
	if r.ContentLength == 0 {
		return nil
	}
	switch err := json.NewDecoder(r.Body).Decode(doc); {
	case errors.As(err, new(*http.MaxBytesError)):
		return httpErrorf(http.StatusRequestEntityTooLarge, "the request body is larger than %d bytes", maxBodyBytes)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return httpErrorf(http.StatusRequestTimeout, "the request did not arrive within %v: send it again", readTimeout)
	case err != nil:
		return httpErrorf(http.StatusBadRequest, "the request body is not valid JSON of the expected form: %v", err)
	}
	return nil
}

// Guard protects h against requests that a web page makes a browser send. It rejects cross-origin
// requests that change state. If loopback is true, it also rejects requests whose Host header is
// not localhost or a loopback address, which prevents DNS rebinding.
func Guard(h http.Handler, loopback bool) http.Handler {
	h = http.NewCrossOriginProtection().Handler(h)
	if !loopback {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}
		if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			http.Error(w, "the server listens only on the loopback interface and rejects requests for host "+r.Host, http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}
