package flink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
)

// submitTimeout limits the upload of a jar, and separately the request that runs it.
const submitTimeout = 10 * time.Minute

// Submit checks that the cluster can take the job, uploads the jar, runs it and returns the job's
// id. It calls warn with conditions that do not prevent the submission.
//
// The uploaded file is deleted in any case, because it may hold secrets. Flink has copied it to its
// blob store by then, from which it deploys and recovers the job.
func (c Client) Submit(ctx context.Context, jar *Jar, warn func(string)) (id string, err error) {
	if err := c.admit(ctx, &jar.Plan, warn); err != nil {
		return "", err
	}
	file, err := c.upload(ctx, jar)
	if err != nil {
		return "", err
	}
	jarPath := "/jars/" + url.PathEscape(file)
	defer func() {
		if err := c.Call(context.WithoutCancel(ctx), http.MethodDelete, jarPath, nil, &rest.Empty{}); err != nil {
			warn(fmt.Sprintf("the uploaded file %s remains on the cluster; delete it in the dashboard, under Submit New Job: %v", file, Explain(err)))
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, submitTimeout)
	defer cancel()
	var started struct {
		ID string `json:"jobid"`
	}
	err = c.Send(ctx, http.MethodPost, jarPath+"/run", "application/json", strings.NewReader("{}"), &started)
	switch {
	case hasStatus(err, http.StatusBadRequest):
		return "", fmt.Errorf("the cluster refused the job: %w", Explain(err))
	case err != nil:
		return "", fmt.Errorf("run the jar: %w; the job may have started nevertheless: see %s", Explain(err), c.Address())
	case started.ID == "":
		return "", fmt.Errorf("run the jar: the response has no job id; the job may have started nevertheless: see %s", c.Address())
	}
	return started.ID, nil
}

// admit returns an error if the cluster cannot take the job.
func (c Client) admit(ctx context.Context, p *Plan, warn func(string)) error {
	o, err := c.Overview(ctx)
	switch {
	case rest.Denied(err):
		return fmt.Errorf("no access to the cluster: %w", err)
	case err != nil:
		return fmt.Errorf("no Flink cluster answers at %s; give the address of its dashboard: %w", c.Address(), err)
	case !isCluster(o):
		return fmt.Errorf("%s is not a Flink cluster: give the address of the cluster's dashboard", c.Address())
	}
	if err := c.checkVersion(o.FlinkVersion, warn); err != nil {
		return err
	}
	var config rest.Config
	if err := c.get(ctx, "/config", &config); err != nil {
		return fmt.Errorf("read the cluster's features: %w", err)
	}
	if !config.Features.WebSubmit {
		return fmt.Errorf("the cluster at %s does not accept jars: set web.submit.enable to true in a session cluster, or write a file with \"flink jar\" and deploy it with Flink's tools", c.Address())
	}
	jobs, err := c.ActiveJobs(ctx)
	if err != nil {
		return fmt.Errorf("list the cluster's jobs: %w", err)
	}
	for _, j := range jobs {
		if j.Name == p.Layout.Plan.Job {
			return fmt.Errorf("a job named %s is already %s on the cluster (%s): end it with \"flink stop\" or \"flink cancel\", then submit again", j.Name, j.State, j.ID)
		}
	}
	c.warnOfNeeds(ctx, p, o, warn)
	return nil
}

// upload streams the jar to the cluster and returns its name there.
func (c Client) upload(ctx context.Context, jar *Jar) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, submitTimeout)
	defer cancel()
	r, w := io.Pipe()
	form := multipart.NewWriter(w)
	written := make(chan error, 1)
	go func() {
		err := writeForm(form, jar)
		w.CloseWithError(err)
		written <- err
	}()
	var uploaded struct {
		Path string `json:"filename"`
	}
	err := c.Send(ctx, http.MethodPost, "/jars/upload", form.FormDataContentType(), r, &uploaded)
	r.Close()
	switch writeErr := <-written; {
	case writeErr != nil && !errors.Is(writeErr, io.ErrClosedPipe):
		return "", fmt.Errorf("write the jar: %w", writeErr)
	case hasStatus(err, http.StatusRequestEntityTooLarge):
		// Flink's own rest.server.max-content-length does not apply to uploaded files.
		return "", fmt.Errorf("the jar exceeds the upload limit of a proxy in front of the cluster (%w): raise the limit, build with -ldflags=-s, or copy the binary to the cluster and use --installed-binary", Explain(err))
	case err != nil:
		return "", fmt.Errorf("upload the jar: %w", Explain(err))
	}
	return path.Base(uploaded.Path), nil
}

func writeForm(form *multipart.Writer, jar *Jar) error {
	part, err := form.CreateFormFile("jarfile", "weir-job.jar")
	if err != nil {
		return err
	}
	if err := jar.Write(part); err != nil {
		return err
	}
	return form.Close()
}
