//go:build long

package registry

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// real is a registry that scripts/registry/registry.sh started: WEIR_REGISTRY
// names its directory.
type real struct {
	*testing.T
	*storagetest.Server
	own *sr.Client
}

func newReal(t *testing.T) *real {
	t.Helper()
	r := &real{T: t, Server: storagetest.NewServer(t, "registry", "WEIR_REGISTRY")}
	// The first request to a new registry can exceed the client's default of 5 s.
	r.own = r.client(sr.HTTPClient(&http.Client{Timeout: time.Minute})).client
	return r
}

func (r *real) client(opts ...sr.ClientOpt) *Registry {
	return client(r.T, "http://"+r.Address+"/apis/ccompat/v7", opts...)
}

func (r *real) register(subject, schema string, refs ...sr.SchemaReference) (id int) {
	r.Helper()
	id, err := r.own.RegisterSchema(r.Context(), subject, sr.Schema{Schema: schema, References: refs}, -1, -1)
	if err != nil {
		r.Fatal(err)
	}
	return id
}

// alarm signals the first failed request.
type alarm struct {
	once   sync.Once
	failed chan struct{}
}

func (a *alarm) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		a.once.Do(func() { close(a.failed) })
	}
	return resp, err
}

// The schema changes in the middle of the topic, and the registry is unavailable when the job first
// needs it.
func TestRealJob(t *testing.T) {
	const n = 200
	r, b := newReal(t), newBroker(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute) // The registry's restart alone may take a minute.
	defer cancel()
	want := b.fill(n, r.register("in-value", firstPayment), r.register("in-value", secondPayment))
	a := &alarm{failed: make(chan struct{})}
	job := b.newJob(r.client(sr.HTTPClient(&http.Client{Transport: a})), checkpoint.FixedDelay{Attempts: checkpoint.Unlimited, Delay: 50 * time.Millisecond})
	r.Server.Run(t, "stop")
	ended := make(chan error, 1)
	go func() { ended <- job.Run(ctx) }()
	select {
	case <-a.failed:
	case err := <-ended:
		t.Errorf("the job ended without the registry: %v", err)
	}
	r.Server.Run(t, "restart")
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	kept, err := r.own.SchemaByVersion(ctx, "out-value", 1)
	if err != nil {
		t.Fatal(err)
	}
	if got := b.written(ctx, n, avro.MustParse(kept.Schema.Schema), kept.ID); !slices.Equal(got, want) {
		t.Errorf("%d payments, want %d, each once: %v", len(got), n, got)
	}
}

func TestRealUnknownID(t *testing.T) {
	r := newReal(t)
	_, err := newAvro[order](t, r.client()).Decode(record(t, 1<<30, orderSchema, order{"a", 1}))
	expect.Error(t, err, "get schema 1073741824", "404", "is this the registry that the record was written with?")
	wantKind(t, err, false, false)
}

func TestRealCompatibility(t *testing.T) {
	r := newReal(t)
	subject := r.Unused() + "-value"
	first := r.register(subject, orderSchema)
	if set := r.own.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatBackward}, subject)[0]; set.Err != nil {
		t.Fatal(set.Err)
	}
	type priced struct {
		ID       string `avro:"id"`
		Amount   int64  `avro:"amount"`
		Currency string `avro:"currency"`
	}
	schema := func(currency string) Option {
		return Schema(`{"type":"record","name":"Order","namespace":"com.example","fields":[
			{"name":"id","type":"string"},{"name":"amount","type":"int"},{"name":"currency","type":"string"` + currency + `}]}`)
	}
	_, err := newAvro[priced](t, r.client(), Subject(subject), schema("")).Append(nil, priced{"a", 1, "CHF"})
	expect.Error(t, err, "409", "register the schema for subject "+subject, "compatible")
	wantKind(t, err, true, true)
	evolved, err := newAvro[priced](t, r.client(), Subject(subject), schema(`,"default":"EUR"`)).Append(nil, priced{"a", 1, "CHF"})
	if err != nil {
		t.Fatal(err)
	}
	same, err := newAvro[order](t, r.client(), Subject(subject), Schema(orderSchema)).Append(nil, order{"b", 2})
	if want := record(t, first, orderSchema, order{"b", 2}); err != nil || !slices.Equal(same, want) {
		t.Errorf("wrote %x, %v, want %x by the schema that is there", same, err, want)
	}
	for src, want := range map[string]order{string(evolved): {"a", 1}, string(same): {"b", 2}} {
		if got, err := newAvro[order](t, r.client()).Decode([]byte(src)); err != nil || got != want {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	}
}

func TestRealLookUp(t *testing.T) {
	r := newReal(t)
	subject := r.Unused() + "-value"
	c := newAvro[order](t, r.client(), Subject(subject), Schema(orderSchema), LookUp())
	_, err := c.Append(nil, order{"a", 1})
	expect.Error(t, err, "subject "+subject, "404", "register the schema, or leave out registry.LookUp")
	wantKind(t, err, true, true)
	want := record(t, r.register(subject, orderSchema), orderSchema, order{"a", 1})
	if got, err := c.Append(nil, order{"a", 1}); err != nil || !slices.Equal(got, want) {
		t.Errorf("wrote %x, %v, want %x", got, err, want)
	}
}

func TestRealReferences(t *testing.T) {
	r := newReal(t)
	city, place := r.Unused(), r.Unused()

	r.register(city, `{"type":"record","name":"com.x.City","fields":[{"name":"name","type":"string"}]}`)
	id := r.register(place, `{"type":"record","name":"com.x.Place","fields":[{"name":"city","type":"com.x.City"}]}`,
		sr.SchemaReference{Name: "com.x.City", Subject: city, Version: 1})
	type town struct {
		Name string `avro:"name"`
	}
	type home struct {
		City town `avro:"city"`
	}
	got, err := newAvro[home](t, r.client()).Decode(append(prefix(id), "\x02a"...))
	if want := (home{town{"a"}}); err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestRealGUIDIsUndecodable(t *testing.T) {
	_, err := newAvro[order](t, newReal(t).client()).Decode([]byte(guidPrefix))
	if _, ok := errors.AsType[*codec.DecodeError](err); !ok {
		t.Errorf("got %v", err)
	}
}
