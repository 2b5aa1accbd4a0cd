package lease

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

func withChecksum(body string) []byte { return append([]byte(body), checksum([]byte(body))...) }

func checkedIn(t testing.TB) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/v1")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestGoldenRecord(t *testing.T) {
	data := checkedIn(t)
	want := record{Version: 1, Process: "C", Host: "node-1", PID: 4711, Previous: []string{"B", "A"}, Released: true, Renewals: 12}
	if got, err := parseRecord(data); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, %v", got, err)
	}
	if !bytes.Equal(want.encode(), data) {
		t.Errorf("the encoding has changed:\n%s", want.encode())
	}
}

func TestParseRecord(t *testing.T) {
	for want, data := range map[string][]byte{
		"<nil>":                withChecksum(`{"version":1,"process":"A","unknown":[]}`),
		"truncated":            nil,
		"checksum mismatch":    bytes.Replace(checkedIn(t), []byte("4711"), []byte("4712"), 1),
		"malformed: json":      withChecksum(`[]`),
		"malformed: version 0": withChecksum(`{"process":"A"}`),
		"newer version":        withChecksum(`{"version":2,"process":7}`),
	} {
		_, err := parseRecord(data)
		if !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, errNewer) != (want == "newer version") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func FuzzParseRecord(f *testing.F) {
	data := checkedIn(f)
	f.Add(data[:len(data)-checksumSize])
	f.Add([]byte(`{"version":2}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, data := range [][]byte{body, withChecksum(string(body))} {
			r, err := parseRecord(data)
			if err != nil {
				continue
			}
			if again, err := parseRecord(r.encode()); err != nil || !bytes.Equal(again.encode(), r.encode()) {
				t.Errorf("%#v became %#v, %v", r, again, err)
			}
		}
	})
}
