package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// cluster is a session cluster that scripts/flink/flink.sh has started.
type cluster struct {
	url  string
	pids []int
}

func openCluster(url, dir string) (cluster, error) {
	c := cluster{url: url}
	for _, name := range []string{"jobmanager-1", "taskmanager-1", "taskmanager-2"} {
		text, err := os.ReadFile(filepath.Join(dir, name, "pid"))
		if err != nil {
			return c, err
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			return c, fmt.Errorf("the process id of %s: %w", name, err)
		}
		c.pids = append(c.pids, pid)
	}
	return c, nil
}

// call sends a request, which has no body if request is nil.
func (c cluster) call(ctx context.Context, method, path string, request, response any) error {
	var body []byte
	if request != nil {
		var err error
		if body, err = json.Marshal(request); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if body, err = io.ReadAll(res.Body); err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK && res.StatusCode != http.StatusAccepted {
		return fmt.Errorf("%s %s: %s: %s", method, path, res.Status, body)
	}
	return json.Unmarshal(body, response)
}

// runJar starts the only jar that was uploaded to the cluster, and returns the job's id.
func (c cluster) runJar(ctx context.Context, args []string) (string, error) {
	var jars struct{ Files []struct{ ID string } }
	if err := c.call(ctx, http.MethodGet, "/jars", nil, &jars); err != nil {
		return "", err
	}
	if len(jars.Files) != 1 {
		return "", fmt.Errorf("the cluster has %d jars, and must have only the jar of the Java job", len(jars.Files))
	}
	var started struct{ JobID string }
	err := c.call(ctx, http.MethodPost, "/jars/"+jars.Files[0].ID+"/run", map[string]any{"programArgsList": args}, &started)
	return started.JobID, err
}

// finished reports whether a job has finished. It returns an error if the job has failed.
func (c cluster) finished(ctx context.Context, id string) (bool, error) {
	var job struct{ Status string }
	if err := c.call(ctx, http.MethodGet, "/jobs/"+id+"/status", nil, &job); err != nil {
		return false, err
	}
	if job.Status == "FAILED" || job.Status == "CANCELED" || job.Status == "RESTARTING" {
		return false, fmt.Errorf("job %s is %s: see the JobManager's log", id, job.Status)
	}
	return job.Status == "FINISHED", nil
}

// checkPlacement returns an error if two subtasks of one vertex ran in the same TaskManager.
func (c cluster) checkPlacement(ctx context.Context, id string) error {
	var job struct {
		Vertices []struct {
			ID, Name    string
			Parallelism int
		}
	}
	if err := c.call(ctx, http.MethodGet, "/jobs/"+id, nil, &job); err != nil {
		return err
	}
	for _, v := range job.Vertices {
		var used struct{ TaskManagers []struct{} }
		if err := c.call(ctx, http.MethodGet, "/jobs/"+id+"/vertices/"+v.ID+"/taskmanagers", nil, &used); err != nil {
			return err
		}
		if len(used.TaskManagers) != v.Parallelism {
			return fmt.Errorf("the %d subtasks of %q ran in %d TaskManagers", v.Parallelism, v.Name, len(used.TaskManagers))
		}
	}
	return nil
}

// awaitFreeSlots waits until the last job has released its slots, so that Flink spreads the next job.
func (c cluster) awaitFreeSlots(ctx context.Context) error {
	return poll(ctx, func() (bool, error) {
		var slots struct {
			Total int `json:"slots-total"`
			Free  int `json:"slots-available"`
		}
		err := c.call(ctx, http.MethodGet, "/overview", nil, &slots)
		return slots.Free == slots.Total, err
	})
}
