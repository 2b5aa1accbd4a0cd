package filesink

import (
	"log/slog"
	"net/url"
	"strings"
	"testing"
)

func TestHiveFolder(t *testing.T) {
	for value, want := range map[string]string{
		"de": "c=de", "": "c=__HIVE_DEFAULT_PARTITION__", "New York": "c=New%20York", "Köln": "c=Köln", "../a=5%\n\xff": "c=..%2Fa%3D5%25%0A%FF",
	} {
		if got := HiveFolder("c", value); got != want {
			t.Errorf("%q gives %q, want %q", value, got, want)
		}
	}
}

func FuzzHiveFolder(f *testing.F) {
	f.Add("a\\b/\u0085\ufffd\xc3")
	f.Fuzz(func(t *testing.T, value string) {
		if value == "" || len(value) > 80 {
			return
		}
		folder := HiveFolder("c", value)
		check(t, checkFolder(folder))
		if got := must(url.PathUnescape(folder)); got != "c="+value || strings.Contains(folder, "/") {
			t.Errorf("%q gives %q", value, folder)
		}
	})
}

func TestEmptyPartitionGetsOneWarning(t *testing.T) {
	for folder, want := range map[string]int{"country=": 1, "country=/day=1": 1, "=de": 1, "eu/de": 0, "id=YQ==": 0, HiveFolder("country", ""): 0} {
		var log strings.Builder
		sink := New(blobOutput(t).to, Lines()).WithFolder(func(string) string { return folder })
		for attempt := range int64(2) {
			ctx := contextOf(t, "L", attempt+1)
			ctx.Log = slog.New(slog.NewTextHandler(&log, nil))
			startIn(t, sink, ctx).barrier("a")
		}
		if got := strings.Count(log.String(), folder); got != want {
			t.Errorf("%d warnings name %s, want %d", got, folder, want)
		}
	}
}
