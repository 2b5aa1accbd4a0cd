package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/weirstream/weir/internal/base/buildinfo"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/server"
	"github.com/weirstream/weir/internal/server/dashboard"
	"github.com/weirstream/weir/runner/embedded"
)

const (
	// defaultHTTP is the default address for Main. If it is in use, the job listens on a free port.
	defaultHTTP = "127.0.0.1:8081"
	// linger is how long the server keeps running after the job ends, so that clients can fetch the
	// results of their operations, such as a stop with a savepoint.
	linger = 5 * time.Second
)

// jobAPI holds the HTTP servers of a running job and the job's discovery entry.
type jobAPI struct {
	// control serves http.address, and rest is its REST API. Both are nil if that server is off.
	control *server.Endpoint
	rest    *server.Server
	// link opens the dashboard. It may hold the token, so it must not be logged.
	link string
	// metrics serves metrics.address, or is nil.
	metrics *server.Endpoint
	// withdraw removes the discovery entry. It is nil if the job has none.
	withdraw func() error
}

// userRuntimeDirs returns the directories in which the jobs of the current user register.
func userRuntimeDirs() []string { return discovery.Dirs(os.Getenv("XDG_RUNTIME_DIR")) }

// serves reports whether the option with this key holds an address to listen at. A dry run leaves
// the addresses to the production job.
func (j *job) serves(key string) bool {
	return j.text(key) != "" && j.text(key) != config.HTTPOff && !j.isDryRun()
}

// serveAPI starts the job's HTTP servers and registers the job for discovery. It returns nil if
// there is no server. Otherwise the caller must close the result.
func (j *job) serveAPI(x *execution, s startOptions, metrics prometheus.Gatherer) (*jobAPI, error) {
	probes := func() *http.ServeMux {
		return handler(x.probedCounts, func() []embedded.Problem { return x.engine.Status().Problems }, metrics)
	}
	a := &jobAPI{}
	if j.serves(config.MetricsAddress) { // It is first, so that it may take the default port of --http.
		listener, err := listenFor("metrics", j.text(config.MetricsAddress))
		if err != nil {
			return nil, err
		}
		a.metrics = server.Serve(listener, probes(), server.Access{}, s.logger)
		s.logger.Info("serving metrics and probes", "url", a.metrics.URL())
	}
	if j.serves(config.HTTPAddress) {
		if err := j.serveControl(a, x, s, probes()); err != nil {
			a.close(s.logger)
			return nil, err
		}
	}
	if a.control == nil && a.metrics == nil {
		return nil, nil
	}
	return a, nil
}

// serveControl adds the REST API and the dashboard to mux, and serves it at http.address. It starts
// nothing if no address is configured and no port is available.
func (j *job) serveControl(a *jobAPI, x *execution, s startOptions, mux *http.ServeMux) error {
	access, err := j.access(s.runtimeDirs, s.logger)
	if err != nil {
		return err
	}
	addr := j.values.Value(config.HTTPAddress)
	listener, err := listen(addr.Text)
	if byDefault := addr.Origin.Layer == config.Default; err != nil && byDefault {
		if listener, err = listen("0"); err != nil {
			s.logger.Warn("cannot start the HTTP server: the weir command cannot reach the job", "error", err)
			return nil
		}
	}
	if err != nil {
		return err
	}
	if err := j.checkExposure(access, listener); err != nil {
		return errors.Join(err, listener.Close())
	}
	a.rest = server.New(server.Config{
		Job: x.engine, Cancel: x.cancel, Checkpoints: j.checkpoints(), StateBackend: j.text(config.StateBackend), Version: buildinfo.Read().Weir, Logger: s.logger,
		RuntimeDirs: s.runtimeDirs, Recorder: x.recorder, Token: access.Token, SavepointDirs: j.values.SavepointDirs(),
	})
	a.rest.Register(mux)
	dashboard.Register(mux)
	a.control = server.Serve(listener, mux, access.Access, s.logger)
	a.link = dashboard.Link(a.url(), access.generated)
	s.logger.Info("listening", "url", a.url(), "id", a.rest.ID(), "dashboard", a.url()+"/")
	if len(s.runtimeDirs) > 0 {
		a.withdraw, err = discovery.Announce(s.runtimeDirs, discovery.Entry{
			Job: j.graph.Job, ID: a.rest.ID(), URL: a.url(), Certificate: access.certificateFile, Token: access.generated, PID: os.Getpid(), Started: time.Now(),
		})
		if err != nil {
			s.logger.Warn("cannot register the job for discovery: the weir command needs --address and a configured token", "url", a.url(), "error", err)
		}
	}
	return nil
}

// url returns the URL at which this machine can reach the REST API, or "" if the job serves only
// metrics.
func (a *jobAPI) url() string {
	if a.control == nil {
		return ""
	}
	return a.control.URL()
}

// dashboardLink returns a link that opens the dashboard, or "" if the job serves none.
func (x *execution) dashboardLink() string {
	if x.api == nil {
		return ""
	}
	return x.api.link
}

// close removes the discovery entry, waits up to linger for clients to fetch their results, and
// stops the servers.
func (a *jobAPI) close(log *slog.Logger) {
	if a.withdraw != nil {
		if err := a.withdraw(); err != nil {
			log.Warn("removing the job's discovery entry", "error", err)
		}
	}
	if a.rest != nil {
		defer a.rest.Close()
		ctx, cancel := context.WithTimeout(context.Background(), linger)
		defer cancel()
		a.rest.Linger(ctx)
	}
	for _, e := range []*server.Endpoint{a.control, a.metrics} {
		if e == nil {
			continue
		}
		if err := e.Close(); err != nil {
			log.Warn("closing the HTTP server", "url", e.URL(), "error", err)
		}
	}
}

// listen listens at the address of --http.
func listen(addr string) (net.Listener, error) { return listenFor("http", addr) }

// listenFor listens at addr, the value of the flag with the given name.
func listenFor(flag, addr string) (net.Listener, error) {
	full, err := address(addr)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	listener, err := net.Listen("tcp", full)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("%[1]s: address %[2]s is in use: stop the process that listens there, or choose another port with --%[1]s", flag, full)
	case err != nil:
		return nil, fmt.Errorf("%s: cannot listen at %s: %w", flag, full, err)
	}
	return listener, nil
}

// address validates addr and expands a bare port to an address on the loopback interface.
func address(addr string) (string, error) {
	if port := strings.TrimPrefix(addr, ":"); port != "" && strings.Trim(port, "0123456789") == "" {
		addr = "127.0.0.1:" + port
	}
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return "", fmt.Errorf("invalid address %q: must be HOST:PORT, or a port alone for the loopback interface", addr)
	}
	return addr, nil
}

// probedCounts returns the counts of the tracker together with the state of a standby.
func (x *execution) probedCounts() counts {
	c := x.tracker.snapshot()
	if c.is(observe.StandingBy) {
		c.StandbyLag, c.StandbyObjection = x.recorder.Standby()
	}
	return c
}

// handler serves the probes and the metrics. A job is ready if it is running and no operator is
// retrying.
func handler(snapshot func() counts, problems func() []embedded.Problem, metrics prometheus.Gatherer) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		c, current := snapshot(), problems()
		active := c.is(observe.Running)
		var unmet []string
		if c.is(observe.StandingBy) {
			active, unmet = standbyReadiness(c, r.URL.Query())
		}
		if !active || slices.ContainsFunc(current, func(p embedded.Problem) bool { return p.Kind == embedded.Retrying }) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintln(w, c.state())
		for _, reason := range unmet {
			fmt.Fprintln(w, printable.Line(reason))
		}
		for _, p := range current {
			fmt.Fprintln(w, printable.Line(strings.TrimPrefix(p.Operator+": ", ": ")+p.Message))
		}
	})
	if metrics != nil {
		mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	}
	return mux
}

// standbyReadiness reports whether a standby is ready, and which conditions of the query it does not meet. Each of the
// parameters counts a standby as ready, because a rolling update stops the old process only when the new one is.
func standbyReadiness(c counts, query url.Values) (ready bool, unmet []string) {
	asks := func(parameter string) bool { return query.Get(parameter) == "true" }
	if asks("compatible") && c.StandbyObjection != "" {
		unmet = append(unmet, c.StandbyObjection)
	}
	// Without a local copy there is nothing to wait for.
	if asks("warm") && c.StandbyLag != nil && !c.StandbyLag.Warm {
		unmet = append(unmet, c.StandbyLag.String())
	}
	return len(unmet) == 0 && slices.ContainsFunc([]string{"standby", "warm", "compatible"}, asks), unmet
}
