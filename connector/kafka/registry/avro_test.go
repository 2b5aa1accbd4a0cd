package registry

import (
	"bytes"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/health"
)

func TestAvroMissingColumnIsLoggedOnce(t *testing.T) {
	type wider struct {
		ID    string
		Value any
		Note  *string
	}
	s := newServer(t)
	var log bytes.Buffer
	ctx := health.WithOperator(health.NewContext(t.Context(), health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil)))), "orders")
	c := newAvro[*wider](t, s.client()).(codec.ContextBinder[*wider])
	for id := 1; id <= 2; id++ {
		schema := strings.Replace(orderSchema, "Order", strings.Repeat("O", id), 1)
		s.SeedSchema("orders-value", id, id, sr.Schema{Schema: schema})
		if got, err := c.WithContext(ctx).Decode(record(t, id, schema, order{"a", 1})); err != nil || *got != (wider{ID: "a"}) {
			t.Errorf("got %+v, %v", got, err)
		}
	}
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "field Value") || !strings.Contains(text, "operator=orders") {
		t.Errorf("log: %s", text)
	}
}

func TestAvroSchemasAndReferencesOfTheRegistry(t *testing.T) {
	const notFound = `{"error_code":40402,"message":"Version not found"}`
	decode := func(schema string, status int, reference string) (string, error) {
		r, err := New(sr.HTTPClient(&http.Client{Transport: answering(func(r *http.Request) (int, string) {
			switch {
			case r.URL.Path == "/schemas/ids/1":
				return http.StatusOK, schema
			case r.URL.Query().Get("deleted") == "true":
				return status, reference
			}
			return http.StatusNotFound, notFound
		})}))
		if err != nil {
			t.Fatal(err)
		}
		return newAvro[string](t, r).Decode(append(prefix(1), 0))
	}
	const refers = `{"schema":"\"my-db.Kind\"","references":[{"name":"my-db.Kind","subject":"kind","version":1}]}`
	if got, err := decode(refers, http.StatusOK, `{"schema":"{\"type\":\"enum\",\"name\":\"my-db.Kind\",\"symbols\":[\"A\"]}"}`); err != nil || got != "A" {
		t.Errorf("soft-deleted reference: %q, %v", got, err)
	}
	_, err := decode(refers, http.StatusNotFound, notFound)
	wantError(t, err, "version 1 of kind", "restore")
	wantKind(t, err, true, true)
	_, err = decode(refers, http.StatusBadGateway, "")
	wantKind(t, err, true, false)
	_, err = decode("{}", 0, "")
	wantKind(t, err, true, true)
	_, err = decode("<html>", 0, "")
	wantKind(t, err, true, false)
	_, err = decode(`{"schema":"{}","schemaType":"JSON"}`, 0, "")
	wantError(t, err, "of type JSON, not Avro")
	wantKind(t, err, false, false)
}
