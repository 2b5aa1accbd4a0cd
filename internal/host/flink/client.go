package flink

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/control/rest"
)

// masterVertex is a part of the name that the shim gives to the first vertex of every job.
const masterVertex = "Weir -> master"

// Client calls the REST API of a cluster. It is safe for concurrent use. Its errors and links never
// contain the credentials of the cluster's URL.
type Client struct{ *rest.Client }

// NewClient returns a client for the cluster at address, which is HOST:PORT or an http or https
// URL. It does not connect.
func NewClient(address string, credentials rest.Credentials) (Client, error) {
	if _, err := rest.NewClient(address); err != nil {
		return Client{}, errors.New("the cluster's address is invalid: it must be HOST:PORT or a URL such as http://HOST:8081; percent-encode special characters in a password")
	}
	c, err := rest.NewJobClient(address, credentials)
	return Client{c}, err
}

// Dashboard returns the link to a job in Flink's dashboard.
func (c Client) Dashboard(id string) string {
	return c.Address() + "/#/job/running/" + id + "/overview"
}

func (c Client) get(ctx context.Context, path string, out any) error {
	return Explain(c.Call(ctx, http.MethodGet, path, nil, out))
}

// Explain replaces the Java stack trace in a refusal by its root cause. It returns other errors
// unchanged.
func Explain(err error) error {
	var refused *rest.RefusedError
	if !errors.As(err, &refused) {
		return err
	}
	text := refused.Text
	if _, trace, ok := strings.Cut(text, "<Exception on server side:\n"); ok {
		text = strings.TrimSuffix(trace, "End of exception on server side>")
	}
	return &rest.RefusedError{Code: refused.Code, Text: RootCause(text)}
}

func hasStatus(err error, code int) bool {
	var refused *rest.RefusedError
	return errors.As(err, &refused) && refused.Code == code
}

// Overview returns the cluster's version and slots.
func (c Client) Overview(ctx context.Context) (doc rest.Overview, err error) {
	err = c.get(ctx, "/overview", &doc)
	return doc, err
}

// isCluster reports whether o describes Flink and not the process of a Weir job, which serves the
// same API.
func isCluster(o rest.Overview) bool { return o.FlinkCommit != "" }

// Serves reports whether a Flink cluster answers at the client's address.
func Serves(ctx context.Context, c *rest.Client) bool {
	o, err := Client{c}.Overview(ctx)
	return err == nil && isCluster(o)
}

// jobDetails is the part of GET /jobs/:jobid that Weir reads. rest.Job cannot hold the response,
// because Flink writes "NaN" for unknown metrics.
type jobDetails struct {
	State rest.JobState `json:"state"`
	Name  string        `json:"name"`
	// StartTime and Now are read from the JobManager's clock, which is also the master's.
	StartTime int64    `json:"start-time"`
	Now       int64    `json:"now"`
	Vertices  []vertex `json:"vertices"`
}

type vertex struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Status    string `json:"status"`
	StartTime int64  `json:"start-time"`
}

func (v vertex) isMaster() bool { return strings.Contains(v.Name, masterVertex) }

func (j jobDetails) waitsForSlots() bool {
	return j.State == "CREATED" || j.State == rest.Running &&
		slices.ContainsFunc(j.Vertices, func(v vertex) bool { return v.Status == "CREATED" && v.StartTime <= 0 || v.Status == "SCHEDULED" })
}

func jobPath(id string) string { return "/jobs/" + url.PathEscape(id) }

// ended reports whether a job has ended permanently. A job is SUSPENDED only until another
// JobManager recovers it.
func ended(s rest.JobState) bool { return s.Ended() && s != rest.Suspended }

// ActiveJobs returns the cluster's jobs that have not ended.
func (c Client) ActiveJobs(ctx context.Context) ([]rest.JobSummary, error) {
	doc, err := c.Jobs(ctx)
	return slices.DeleteFunc(doc.Jobs, func(j rest.JobSummary) bool { return ended(j.State) }), Explain(err)
}

// IsForeign reports whether the job is known not to be a Weir job. A job that Flink still
// initializes has no vertices, and is not foreign.
func (c Client) IsForeign(ctx context.Context, id string) (bool, error) {
	var job jobDetails
	err := c.get(ctx, jobPath(id), &job)
	return len(job.Vertices) > 0 && !slices.ContainsFunc(job.Vertices, vertex.isMaster), err
}

// Find returns the id of the one Weir job with this name that has not ended.
func (c Client) Find(ctx context.Context, name string) (string, error) {
	jobs, err := c.ActiveJobs(ctx)
	if err != nil {
		return "", err
	}
	var ids []string
	others := "it runs no jobs"
	var names []string
	for _, j := range jobs {
		if j.Name != name {
			names = append(names, j.Name)
			others = "it runs " + strings.Join(names, ", ")
			continue
		}
		switch foreign, err := c.IsForeign(ctx, j.ID); {
		case err != nil:
			return "", err
		case foreign:
			return "", fmt.Errorf("job %s (%s) on %s is not a Weir job: use Flink's tools for it", name, j.ID, c.Address())
		}
		ids = append(ids, j.ID)
	}
	switch len(ids) {
	case 0:
		return "", fmt.Errorf("job %s is not running on %s; %s", name, c.Address(), others)
	case 1:
		return ids[0], nil
	}
	return "", fmt.Errorf("%d jobs on %s are named %s (%s): select one by its id with the weir command and --address", len(ids), c.Address(), name, strings.Join(ids, ", "))
}

// State returns the current state of a job.
func (c Client) State(ctx context.Context, id string) (rest.JobState, error) {
	var doc rest.Status
	err := c.get(ctx, jobPath(id)+"/status", &doc)
	return doc.Status, err
}

// LacksSavepointDir reports whether Flink has refused a savepoint or a stop because neither the
// request nor the configuration names a directory.
func LacksSavepointDir(err error) bool {
	refused, ok := errors.AsType[*rest.RefusedError](err)
	return ok && strings.Contains(refused.Text, "savepoint-dir] is not set")
}
