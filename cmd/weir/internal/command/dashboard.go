package command

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
	"github.com/weirstream/weir/internal/server"
	"github.com/weirstream/weir/internal/server/dashboard"
)

const dashboardUsage = `Usage: weir dashboard JOB [flags]

Print a link that opens a job's dashboard. JOB is a job name, id or id prefix.
If the token is generated, the link contains it, so keep the link secret.

A job on Flink serves no HTTP, so this command serves its dashboard on 127.0.0.1
until Ctrl-C, with the token of WEIR_HTTP_TOKEN or WEIR_HTTP_TOKEN_FILE, or else
a generated token. The charts begin when the command starts.
`

// dashboardRefresh is the pause between two queries of the cluster.
const dashboardRefresh = 2 * time.Second

func (p *Program) dashboard(f *flags) action {
	var where addressFlag
	where.declare(f)
	port := f.Uint("port", 0, "")
	f.describe("port", "N", "For a job on Flink: the local port. Default: a free port.")
	return func(ctx context.Context, operands []string) error {
		switch {
		case len(operands) != 1:
			return misuse("expected one job name or id, as shown by weir list")
		case *port > math.MaxUint16:
			return misuse("--port %d: must be at most %d", *port, math.MaxUint16)
		}
		j, err := p.findJob(ctx, where, operands[0], true)
		if err != nil {
			return err
		}
		announce := func(address, token string) error {
			link := dashboard.Link(address, token)
			if f.output == "json" {
				return p.writeJSON(map[string]string{"url": address + "/", "link": link})
			}
			_, err := fmt.Fprintln(p.Stdout, link)
			return err
		}
		if !j.onFlink {
			return announce(j.client.Address(), j.token)
		}
		return p.serveDashboard(ctx, j, *port, announce)
	}
}

// serveDashboard serves the dashboard of a job on Flink until ctx ends.
func (p *Program) serveDashboard(ctx context.Context, j runningJob, port uint, announce func(address, token string) error) error {
	job := server.NewFlinkJob(flink.Client{Client: j.client}, j.ID, j.Name)
	if err := job.Refresh(ctx); err != nil {
		return fmt.Errorf("query the status of job %s at %s: %w", j.Name, j.url, err)
	}
	token, generated, err := p.dashboardToken(j.Name)
	if err != nil {
		return fmt.Errorf("serve the dashboard: %w", err)
	}
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return fmt.Errorf("serve the dashboard: %w; choose another --port", err)
	}
	mux, log := http.NewServeMux(), slog.New(slog.NewTextHandler(p.Stderr, nil))
	dashboard.Register(mux)
	job.Register(mux, log)
	printable.Fprintf(p.Stderr, "Serving the dashboard of job %s until Ctrl-C.\n", j.Name)
	endpoint := server.Serve(listener, mux, server.Access{Token: func() string { return token }}, log)
	err = announce(endpoint.URL(), generated)
	for err == nil && backoff.Sleep(ctx, dashboardRefresh) {
		_ = job.Refresh(ctx) // The page shows the error.
	}
	return errors.Join(err, endpoint.Close())
}

// dashboardToken returns the token for the dashboard of a job on Flink. generated is the same token, or "" if the
// environment configures it.
func (p *Program) dashboardToken(job string) (token, generated string, err error) {
	if configured := rest.TokenFromEnvironment(p.Environ); configured != nil {
		token, err = configured()
		return token, "", err
	}
	// The name comes from the cluster, so it is escaped. The suffix keeps the token apart from that of a local job.
	token, _, unstored := discovery.Token(p.RuntimeDirs, url.QueryEscape(job)+"@flink")
	if unstored != nil {
		token = rand.Text() // The link works until the command ends.
	}
	return token, token, nil
}
