// Package gcs stores checkpoints and savepoints in Google Cloud Storage:
//
//	runner.Main("page-latency", build, runner.WithStorage(gcs.Storage()))
//
// URLs have the form gs://BUCKET/PATH. The package uses Google's application default credentials:
// GOOGLE_APPLICATION_CREDENTIALS, the gcloud login, or the service account of the machine or
// container.
package gcs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	gcloud "cloud.google.com/go/storage"
	"gocloud.dev/blob"
	"gocloud.dev/blob/gcsblob"
	"golang.org/x/oauth2"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/option"
	transport "google.golang.org/api/transport/http"

	blobs "github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/storage/internal/bucket"
	"github.com/weirstream/weir/storage/internal/idleconn"
)

// attempts bounds how often a request is sent.
const attempts = 5

// Storage returns the scheme for gs://BUCKET/PATH URLs. The options are passed to the client, for
// example to supply credentials. If STORAGE_EMULATOR_HOST=HOST:PORT is set, the client connects to
// that emulator and the options are ignored.
func Storage(options ...option.ClientOption) storage.Scheme { return scheme{options} }

// scheme implements storage.Scheme. The service allows about one write a second to an object, so nothing in Weir may
// rewrite a blob more often. A read can report a missing bucket as a missing blob, so only the first write is certain
// to detect it.
type scheme struct{ options []option.ClientOption }

// Schemes implements storage.Scheme.
func (scheme) Schemes() []string { return []string{"gs"} }

// Open implements storage.Scheme.
func (s scheme) Open(ctx context.Context, u *url.URL) (storage.Blobs, error) {
	return s.open(ctx, u)
}

func (s scheme) open(ctx context.Context, u *url.URL, retry ...gcloud.RetryOption) (storage.Blobs, error) {
	for name := range u.Query() {
		return nil, fmt.Errorf("unknown parameter %q: gs:// URLs take no parameters", name)
	}
	emulator := os.Getenv("STORAGE_EMULATOR_HOST")
	conns := &idleconn.Dialer{}
	client, err := s.client(ctx, emulator, conns)
	if err != nil {
		return nil, err
	}
	// All requests of this storage are safe to repeat.
	client.SetRetry(append(retry, gcloud.WithPolicy(gcloud.RetryAlways), gcloud.WithMaxAttempts(attempts), gcloud.WithErrorFunc(shouldRetry))...)
	b, err := gcsblob.OpenBucket(ctx, nil, u.Host, &gcsblob.Options{Client: client})
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return bucket.New(bucket.Config{
		Bucket: b, Name: "gs://" + u.Host + u.Path, Path: strings.Trim(u.Path, "/"), Endpoint: emulator, Classify: classify, Closers: []io.Closer{client, conns},
		Reach: "the network route to storage.googleapis.com, or STORAGE_EMULATOR_HOST", RewritesLimited: true,
		BeforeRead: readStoredBytes, Tag: generation,
		ClientParts: 1, // The client sends one part at a time, from one buffer.
	}), nil
}

// readStoredBytes keeps the service from decompressing an object with the content encoding gzip. It would then ignore the
// range, and the content would not have the listed size.
func readStoredBytes(as func(any) bool) error {
	var object **gcloud.ObjectHandle
	if as(&object) {
		*object = (*object).ReadCompressed(true)
	}
	return nil
}

// generation implements bucket.Config.Tag.
func generation(r *blob.Reader) string {
	var response *gcloud.Reader
	if !r.As(&response) {
		return ""
	}
	return strconv.FormatInt(response.Attrs.Generation, 10)
}

// client returns a client whose requests time out if the server stops responding.
func (s scheme) client(ctx context.Context, emulator string, conns *idleconn.Dialer) (*gcloud.Client, error) {
	base := http.DefaultTransport.(*http.Transport).Clone()
	conns.Configure(base)
	if emulator != "" {
		return gcloud.NewClient(ctx, option.WithHTTPClient(&http.Client{Transport: retryLimiter{blobs.WatchedHTTP(base.RoundTrip)}}))
	}
	// Token renewal must continue after the caller's context has ended.
	authenticated, err := transport.NewTransport(context.WithoutCancel(ctx), base,
		append([]option.ClientOption{option.WithScopes(gcloud.ScopeReadWrite)}, s.options...)...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", noCredentials, storage.ErrFatal, err)
	}
	return gcloud.NewClient(ctx, append(s.options[:len(s.options):len(s.options)], option.WithHTTPClient(&http.Client{Transport: retryLimiter{blobs.WatchedHTTP(authenticated.RoundTrip)}}))...)
}

const (
	noCredentials = "there are no credentials: set GOOGLE_APPLICATION_CREDENTIALS, log in with gcloud auth application-default login, or run where a service account provides them"
	noBucket      = "the bucket does not exist: create it, or correct the name"
	accessDenied  = "access is denied: the account needs storage.objects.create, get, list and delete on the bucket, for example through the role Storage Object User"
)

// classify implements bucket.Config.Classify.
func classify(err error) (kind bucket.Kind, advice string) {
	var api *googleapi.Error
	var token *oauth2.RetrieveError
	switch {
	case errors.Is(err, gcloud.ErrBucketNotExist):
		return bucket.Fatal, noBucket
	case errors.As(err, &token):
		return bucket.NoCredentials, noCredentials
	case errors.As(err, &api):
		return classifyStatus(api.Code, err.Error())
	case errors.Is(err, gcloud.ErrObjectNotExist):
		return bucket.NotFound, ""
	}
	return bucket.Transient, ""
}

func classifyStatus(status int, text string) (kind bucket.Kind, advice string) {
	switch status {
	case http.StatusNotFound:
		if strings.Contains(text, "bucket does not exist") {
			return bucket.Fatal, noBucket
		}
		return bucket.NotFound, ""
	case http.StatusPreconditionFailed:
		return bucket.Exists, ""
	case http.StatusConflict:
		return bucket.Conflict, ""
	case http.StatusUnauthorized:
		return bucket.NoCredentials, noCredentials
	case http.StatusForbidden:
		return bucket.Fatal, accessDenied
	}
	return bucket.Transient, ""
}
