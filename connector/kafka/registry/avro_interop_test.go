//go:build long

package registry

import (
	"encoding/hex"
	"math/big"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestInteropAvro(t *testing.T) {
	python := os.Getenv("WEIR_PYTHON")
	if python == "" {
		t.Skip("WEIR_PYTHON is not set")
	}
	type sale struct {
		ID     string             `avro:"sale_id"`
		At     time.Time          `avro:"at,timestamp-micros"`
		Price  *big.Rat           `avro:"price,decimal(9,2)"`
		Note   *string            `avro:"note"`
		Counts map[string][]int64 `avro:"counts"`
	}
	want := &sale{"Grüße", time.Date(2024, 2, 29, 12, 0, 0, 5000, time.UTC), big.NewRat(1999, 100), nil, map[string][]int64{"a": {1, -1 << 40}}}
	s := newServer(t)
	c := newAvro[*sale](t, s.client(), Subject("go-value"))
	written, err := c.Append(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), python, "testdata/avro_interop.py", s.URL(), hex.EncodeToString(written))
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	src, err := hex.DecodeString(strings.TrimSpace(string(out)))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Decode(src); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}
