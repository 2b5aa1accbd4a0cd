// Package registry reads and writes Kafka records whose schemas are stored in a schema registry. It
// uses Confluent's wire format, which Karapace, Redpanda, Apicurio and others support too.
//
// A record begins with a zero byte and the four-byte id of its schema. The rest of the record is
// encoded with that schema. The codecs also read the byte 1 and a GUID in place of the id, and
// kafka.Source takes either kind of id from the header __value_schema_id if a record has that header.
// Create a client with [New], and a codec with [Avro], [JSON] or protoschema.New. For a topic with several
// types of records, use [AvroOneOf], [JSONOneOf] or protoschema.OneOf.
package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
)

const (
	// requestTimeout bounds all requests for one schema together.
	requestTimeout = 10 * time.Second
	// unknownFor is how long an unknown schema id is cached. The entry expires because replicas of
	// the registry may lag. It exists so that skipped records do not cost a request each.
	unknownFor = 5 * time.Second
	// maxUnknown is how many such ids are remembered.
	maxUnknown = 10_000
)

// Registry is a client of a schema registry. It fetches each schema once. It is
// safe for concurrent use, and one is enough for a program.
type Registry struct {
	client *sr.Client
	now    func() time.Time

	mu      sync.Mutex
	fetches map[schemaID]*fetch
}

// New returns a client. It does not connect. The options set the address (sr.URLs, by default
// http://localhost:8081), the credentials (sr.BasicAuth, sr.BearerToken) and the TLS configuration
// (sr.DialTLSConfig).
func New(opts ...sr.ClientOpt) (*Registry, error) {
	client, err := sr.NewClient(opts...)
	if err != nil {
		return nil, fmt.Errorf("schema registry: %w", err)
	}
	urls, _ := client.OptValue(sr.URLs).([]string)
	for _, u := range urls {
		if _, err := url.Parse(u); err != nil { // The error quotes parts of the password.
			return nil, fmt.Errorf("schema registry: %q is not a valid URL: write it as in https://registry:8081, and give the login by sr.BasicAuth", redact.URL(u))
		}
	}
	return &Registry{client: client, now: time.Now, fetches: map[schemaID]*fetch{}}, nil
}

// fetch is a request for a schema, either in progress or completed.
type fetch struct {
	done   chan struct{}
	schema *avroread.Schema
	err    error
	until  time.Time // when a cached error expires
	// abandoned is true if the fetch failed because its caller was canceled.
	abandoned bool
}

// schema returns the Avro schema of an id. An error means that the record is undecodable, unless it
// wraps codec.ErrUnavailable.
func (r *Registry) schema(by caller, id schemaID) (*avroread.Schema, error) {
	r.mu.Lock()
	f := r.fetches[id]
	failureExpired := f != nil && f.failed() && !r.now().Before(f.until)
	if f == nil || failureExpired {
		if len(r.fetches) >= maxUnknown {
			maps.DeleteFunc(r.fetches, func(_ schemaID, f *fetch) bool { return f.failed() })
		}
		f = &fetch{done: make(chan struct{})}
		r.fetches[id] = f
		r.mu.Unlock()
		r.run(by, f, id)
		return f.schema, f.err
	}
	r.mu.Unlock()
	ctx := by.context()
	select {
	case <-ctx.Done():
		return nil, r.failed(fmt.Sprintf("get schema %v", id), ctx.Err())
	case <-f.done:
	}
	if f.abandoned && ctx.Err() == nil {
		return r.schema(by, id)
	}
	return f.schema, f.err
}

// failed reports whether the fetch has ended without a schema.
func (f *fetch) failed() bool {
	select {
	case <-f.done:
		return f.err != nil
	default:
		return false
	}
}

func (r *Registry) run(by caller, f *fetch, id schemaID) {
	defer close(f.done)
	f.err = errors.New("the schema was not fetched") // This error remains if the parser panics.
	f.err = r.call(by, "fetching a schema from the schema registry", func(ctx context.Context) (err error) {
		f.schema, err = r.get(ctx, id)
		return err
	})
	if errors.Is(f.err, codec.ErrUnavailable) {
		f.abandoned = by.context().Err() != nil
	} else if f.err != nil {
		f.until = r.now().Add(unknownFor)
	}
}

func (r *Registry) get(ctx context.Context, id schemaID) (*avroread.Schema, error) {
	s, err := r.schemaByID(ctx, id)
	if err != nil {
		if err = r.failed(fmt.Sprintf("get schema %v", id), err); !errors.Is(err, codec.ErrUnavailable) {
			err = fmt.Errorf("%w; is this the registry that the record was written with?", err)
		}
		return nil, err
	}
	if s.Type != sr.TypeAvro {
		return nil, fmt.Errorf("schema %v of the registry: it is of type %v, not Avro; read the record with the codec for that type", id, s.Type)
	}
	texts, err := r.avroTexts(ctx, id, s, map[sr.SchemaReference]bool{})
	if err != nil {
		return nil, err
	}
	parsed, err := avroread.Parse(texts...)
	if err != nil {
		return nil, r.refused(fmt.Sprintf("schema registry at %s: get schema %v", r.urls(), id), printable.Cause(err), "check sr.URLs, and the schema in the registry")
	}
	return parsed, nil
}

// avroTexts returns the texts of the schemas that s refers to, and then its own. It also
// finds versions that were soft-deleted, since topics still have their records.
func (r *Registry) avroTexts(ctx context.Context, id schemaID, s sr.Schema, seen map[sr.SchemaReference]bool) ([]string, error) {
	var texts []string
	for _, ref := range s.References {
		key := sr.SchemaReference{Subject: ref.Subject, Version: ref.Version}
		if seen[key] {
			continue
		}
		seen[key] = true
		named, err := r.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		if err != nil {
			err = r.failed(fmt.Sprintf("get version %d of %s, which has %s", ref.Version, ref.Subject, ref.Name), err)
			if !errors.Is(err, codec.ErrUnavailable) {
				err = r.refused(fmt.Sprintf("schema %v refers to a schema that is missing", id), err, "restore that version in the registry")
			}
			return nil, err
		}
		more, err := r.avroTexts(ctx, id, named.Schema, seen)
		if err != nil {
			return nil, err
		}
		texts = append(texts, more...)
	}
	return append(texts, s.Schema), nil
}

// failed classifies the error of a request. An error about the requested schema makes the record
// undecodable. An error that an operator must fix is fatal. Any other error is transient.
func (r *Registry) failed(what string, err error) error {
	where := fmt.Sprintf("schema registry at %s: %s", r.urls(), what)
	err = redact.Error(err) // The client quotes the URL of the request.
	answer, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case errors.Is(err, errNoGUIDs):
		return fmt.Errorf("%s: %w", where, err)
	case !ok:
		if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
			return r.refused(where, err, "pass the authority that signed the registry's certificate to sr.DialTLSConfig, and use a host name of that certificate in sr.URLs")
		}
		return unavailable{fmt.Errorf("%s: %w; the request will be retried", where, err)}
	case answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden:
		return r.refused(where, describe(answer), "check sr.BasicAuth or sr.BearerToken, and the user's permissions")
	case sr.IsNotFoundError(answer.ErrorCode):
		return fmt.Errorf("%s: %w", where, describe(answer))
	case answer.StatusCode == http.StatusConflict:
		return r.refused(where, describe(answer), "the subject has another schema: "+
			"change the type so that it is compatible, or the subject's compatibility level; "+
			"registry.TopicRecordNameStrategy gives each type of a topic its own subject")
	case answer.StatusCode == http.StatusRequestTimeout || answer.StatusCode == http.StatusTooManyRequests || answer.StatusCode >= 500:
		return unavailable{fmt.Errorf("%s: %w; the request will be retried", where, describe(answer))}
	}
	return r.refused(where, describe(answer), "check sr.URLs, and the schema if the error concerns it")
}

func (r *Registry) refused(where string, err error, remedy string) error {
	return connector.Fatal(unavailable{fmt.Errorf("%s: %w; %s", where, err, remedy)})
}

// describe adds the HTTP status to an error response, whose own text is arbitrary.
func describe(answer *sr.ResponseError) error {
	return fmt.Errorf("%d %s: %w", answer.StatusCode, http.StatusText(answer.StatusCode), printable.Cause(answer))
}

func (r *Registry) urls() string {
	urls, _ := r.client.OptValue(sr.URLs).([]string)
	shown := make([]string, len(urls))
	for i, u := range urls {
		shown[i] = redact.URL(u)
	}
	return strings.Join(shown, ",")
}

// unavailable is a failure of the registry, not of a record.
type unavailable struct{ error }

func (e unavailable) Unwrap() error      { return e.error }
func (unavailable) Is(target error) bool { return target == codec.ErrUnavailable }
