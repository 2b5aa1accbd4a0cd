package flink

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
)

// The ids of two gauges of the master vertex. Every release publishes snapshotsGauge.
const (
	summaryGauge   = "0.master.weir.job.summary"
	snapshotsGauge = "0.master.weir.job.last_snapshot_id"
)

const (
	// Flink answers from a cache of metrics, and only then refreshes it, by default at most every 10
	// seconds. A summary that is older than freshAge is therefore requested again, for refreshWait.
	freshAge    = 10 * time.Second
	refreshWait = 2 * time.Second
	// staleAge is the age from which a summary does not describe the job.
	staleAge = 45 * time.Second
)

// Summary returns the documents of a job. It combines the summary that the master of the current
// attempt has published with the state and the failures that Flink knows. It may wait for two seconds.
func (c Client) Summary(ctx context.Context, id string) (observe.Summary, error) {
	var job jobDetails
	if err := c.get(ctx, jobPath(id), &job); err != nil {
		return observe.Summary{}, err
	}
	failed, err := c.failedAttempts(ctx, id, job)
	if err != nil {
		return observe.Summary{}, err
	}
	s, err := c.currentAttempt(ctx, id, job, failed)
	if err != nil {
		return observe.Summary{}, err
	}
	s.AddEarlier(failed)
	r := &s.Report
	r.ID = id
	r.Name = job.Name
	r.State = job.State
	r.Started = job.StartTime
	r.FlinkDashboard = c.Dashboard(id)
	r.SavepointDir, _, _ = strings.Cut(r.SavepointDir, "?") // See SavepointDirSetting.
	values, err := c.metrics(ctx, jobPath(id), "numRestarts")
	r.Restarts, _ = strconv.Atoi(values["numRestarts"]) // The metric is missing until Flink has cached it.
	if job.State != rest.Failed {
		r.Restarts = max(r.Restarts, len(failed))
	}
	return s, err
}

// failedAttempts returns an attempt for each entry of Flink's exception history, the newest first.
func (c Client) failedAttempts(ctx context.Context, id string, job jobDetails) (failed []rest.Attempt, err error) {
	var doc rest.Exceptions
	if job.State != rest.Initializing {
		err = c.get(ctx, jobPath(id)+"/exceptions", &doc)
	}
	for _, e := range doc.History.Entries {
		failure := rest.AttemptFailure{Time: e.Timestamp, Message: RootCause(e.Stacktrace)}
		failed = append(failed, rest.Attempt{Started: rest.None, Ended: &e.Timestamp, State: "failed", Failures: []rest.AttemptFailure{failure}})
	}
	return failed, err
}

// currentAttempt returns the master's summary, or a summary without figures if there is none.
func (c Client) currentAttempt(ctx context.Context, id string, job jobDetails, failed []rest.Attempt) (observe.Summary, error) {
	var last rest.AttemptFailure
	if len(failed) > 0 {
		last = failed[0].Failures[0]
	}
	var master vertex
	if i := slices.IndexFunc(job.Vertices, vertex.isMaster); i >= 0 {
		master = job.Vertices[i]
	}
	switch {
	case job.State == rest.Finished:
		checkpoints, err := c.Checkpoints(ctx, id)
		if stopSavepoint(checkpoints) != "" {
			return job.describe(observe.Suspended, ""), nil
		}
		return job.describe(observe.Finished, ""), Explain(err)
	case job.State == rest.Canceled || job.State == "CANCELLING":
		return job.describe(observe.Canceled, ""), nil
	case job.State == rest.Failed || job.State == "FAILING":
		return job.describe(observe.Failed, last.Message), nil
	case job.waitsForSlots():
		s := job.describe(observe.Starting, "")
		s.Report.Health = rest.Finding{
			Level: rest.LevelWarning, Rule: "awaiting-slots", Summary: "Waiting: the cluster has not given the job its slots",
			Advice: "If this lasts, add TaskManagers, end other jobs, or submit with a lower --parallelism.",
		}
		return s, nil
	case master.StartTime > 0 && last.Time >= master.StartTime:
		return job.describe(observe.Restarting, last.Message), nil
	case job.State != rest.Running || master.Status != "RUNNING":
		return job.describe(observe.Starting, ""), nil
	}
	s, err := c.published(ctx, id, master, max(job.Now-freshAge.Milliseconds(), master.StartTime))
	age := job.Now - max(s.Report.Time, master.StartTime)
	if s.Report.Time < master.StartTime { // The cache has nothing, or the summary of an earlier attempt.
		s = job.describe(observe.Starting, "")
	}
	if age >= staleAge.Milliseconds() {
		s.Report.Health = rest.Finding{
			Level: rest.LevelWarning, Rule: "no-report", Summary: "Unknown: the job has not reported through Flink for " + humanize.Age(age),
			Advice: "Flink can stop collecting metrics for minutes after it loses a TaskManager; the job is running if its checkpoints complete. " +
				"Otherwise check the JobManager's log, and that the cluster's metrics.fetcher.update-interval is between 1 and 30 seconds.",
		}
	}
	return s, err
}

// describe returns the summary of a job without figures.
func (j jobDetails) describe(phase observe.Phase, failure string) observe.Summary {
	r := observe.NewRecorder(func() time.Time { return time.UnixMilli(j.Now) })
	r.Attach(func() observe.State { return observe.State{Phase: phase, Failure: failure, Plan: &graph.Plan{}} })
	s := r.Summary()
	if phase == observe.Finished { // Flink has no state for a job that was stopped.
		s.Report.Health.Summary = "Finished: the input has ended, or the job was stopped"
	}
	return s
}

// published returns the summary in Flink's metrics, or the zero value. It waits briefly for a summary
// that is not older than the JobManager's time since.
func (c Client) published(ctx context.Context, id string, master vertex, since int64) (s observe.Summary, err error) {
	waiting, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	for delay := backoff.New(50*time.Millisecond, 500*time.Millisecond); ; {
		values, err := c.metrics(ctx, jobPath(id)+"/vertices/"+url.PathEscape(master.ID), summaryGauge, snapshotsGauge)
		if text := values[summaryGauge]; text != "" {
			s, err = observe.DecodeSummary(text)
		} else if values[snapshotsGauge] != "" {
			err = errors.New("the job publishes no status, because it was built with an older Weir: upgrade Weir and submit the job again; until then, open Flink's dashboard at " + c.Dashboard(id))
		}
		if err != nil || s.Report.Time >= since || !delay.Wait(waiting) {
			return s, err
		}
	}
}

// metrics returns the values of those metrics of a job or a vertex that Flink has cached.
func (c Client) metrics(ctx context.Context, path string, ids ...string) (map[string]string, error) {
	var list []struct{ ID, Value string }
	if err := c.get(ctx, path+"/metrics?get="+strings.Join(ids, ","), &list); err != nil {
		return nil, fmt.Errorf("read Flink's metrics: %w", err)
	}
	values := map[string]string{}
	for _, m := range list {
		values[m.ID] = m.Value
	}
	return values, nil
}
