package config

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestFileAsEditorsAndTemplatesSaveIt(t *testing.T) {
	for name, text := range map[string]string{
		"byte order mark":    "\ufeffparallelism.default: 7\n",
		"UTF-16":             "\xff\xfe" + strings.Join(strings.Split("parallelism.default: 7\r\n", ""), "\x00") + "\x00",
		"CR":                 "parallelism:\r  default: 7\r",
		"empty documents":    "---\n# Source: chart\n---\n---\nparallelism.default: 7\n---\n# the end\n",
		"directive":          "%YAML 1.2\n---\nparallelism.default: 7\n...\n",
		"on the marker line": "--- {parallelism: {default: 7}}\n",
		"JSON with tabs":     "{\n\t\"parallelism.default\": 7\n}\n",
	} {
		s := New()
		if err := s.ParseFile("f", []byte(text)); err != nil || Get[int](s, Parallelism) != 7 {
			t.Errorf("%s: parallelism %d, error %v", name, Get[int](s, Parallelism), err)
		}
	}
}

func TestFileErrorsKeepTheirLines(t *testing.T) {
	for text, want := range map[string]string{
		"---\n---\nparallelism.default: x\n":            "f:3: parallelism.default",
		"log.level: info\n---\n---\nlog.format: json\n": "f:4: found a second YAML document",
		"log.level: info\n\nparallelism.default:\n\n":   `f:3: "parallelism.default" has no value`,
	} {
		if err := New().ParseFile("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestFileInAnotherEncodingIsRefused(t *testing.T) {
	for _, text := range []string{
		"execution.checkpointing.dir: /caf\xe9\n", "# f\xfcr Tests\nparallelism.default: 7\n",
		"a\x00:\x00 \x001\x00", "\xff\xfe\x00\x00a\x00\x00\x00",
	} {
		expect.Error(t, New().ParseFile("f", []byte(text)), "must be UTF-8")
	}
}

func TestPasswordThatLooksLikeYAMLIsRefusedAndNotShown(t *testing.T) {
	for _, first := range []string{"*", "&", "!", "!!", "!a!", "@", "%", "`", "|", "[", `"`} {
		err := New().ParseFile("f", []byte("kafka.sasl.password: "+first+"hunter2\n"))
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", first, err)
		}
	}
}

func TestClusterKeysGetOneWarning(t *testing.T) {
	s := New()
	err := s.ParseFile("f", []byte(`
env.java.opts.all: [-Xss1m, -ea]
jobmanager:
  rpc.port: 6123
  execution.failover-strategy: full
taskmanager.host:
state.backend.rocksdb.block.cache-size: 8m
`))
	want := "file f: these keys configure a Flink cluster and have no effect here: " +
		"env.java.opts.all, jobmanager.rpc.port, taskmanager.host, state.backend.rocksdb.block.cache-size"
	if got := strings.Join(s.Warnings(), "\n"); err != nil || got != want || Get[string](s, Failover) != FailoverFull {
		t.Errorf("error %v, warnings %q, failover %q", err, got, Get[string](s, Failover))
	}
	for _, text := range []string{
		"jobmanager.execution.failover-stratgy: full", "jobmanager.execution.failover-strategy: [full]",
		"taskmanger.host: a", "s3.endpoint: http://minio", "state.backend.rocksdb.localdirs: /a",
	} {
		if err := New().ParseFile("f", []byte(text)); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestFlinksKeysForLocalRecoveryNameOurs(t *testing.T) {
	for _, key := range []string{
		"state.backend.local-recovery", "execution.state-recovery.from-local",
		"execution.checkpointing.local-backup.dirs", "taskmanager.state.local.root-dirs",
	} {
		s := New()
		err := s.ParseFile("f", []byte(key+": true"))
		if got := strings.Join(s.Warnings(), "\n"); err != nil || s.IsSet(LocalCopyDir) ||
			!strings.Contains(got, LocalCopyDir) {
			t.Errorf("%s in a file: error %v, warnings %q", key, err, got)
		}
		err = s.Apply(Flag, []Entry{{Key: key, Text: "true"}})
		if err == nil || !strings.Contains(err.Error(), LocalCopyDir) {
			t.Errorf("%s as a flag: error %v", key, err)
		}
	}
	if New().Apply(Flag, []Entry{{Key: LocalCopyDir, Text: "s3://bucket/copy"}}) == nil {
		t.Error("a URL is accepted as the local directory")
	}
}

func TestValuesThatFlinkAccepts(t *testing.T) {
	for _, c := range []struct{ key, text, want string }{
		{FixedDelay, "0s", "0 ms"}, {RateDelay, "0", "0 ms"}, {FixedAttempts, "0", "0"},
		{MaxParallelism, "-1", ""}, {CheckpointInterval, "0 s", ""}, {CheckpointInterval, "-1", ""},
		{CheckpointInterval, "PT10S", "10 s"}, {CheckpointTimeout, "p1dt1h30m", "1530 min"}, {CheckpointTimeout, "PT0.5S", "500 ms"},
		{BufferTimeout, "0", "1 ms"}, {BufferTimeout, "-1 ms", "10 ms"}, {WatermarkInterval, "0", "200 ms"},
	} {
		s := New()
		if err := s.Apply(File, []Entry{{Key: c.key, Text: "77"}}); err != nil {
			t.Fatal(err)
		}
		if err := s.Apply(Flag, []Entry{{Key: c.key, Text: c.text}}); err != nil || s.Value(c.key).Text != c.want {
			t.Errorf("%s = %s: got %q, %v; want %q", c.key, c.text, s.Value(c.key).Text, err, c.want)
		}
	}
	for _, bad := range []string{"P", "PT", "P1DT", "P1M", "PT1S1M", "P9999999999D"} {
		if d, err := ParseDuration(bad); err == nil {
			t.Errorf("%s is %v", bad, d)
		}
	}
}

func TestCheckpointStorage(t *testing.T) {
	for text, want := range map[string]string{
		"execution.checkpointing.storage: jobmanager":                                  MemoryDir,
		"state.checkpoint-storage: jobmanager\nexecution.checkpointing.dir: /a":        "/a",
		"execution.checkpointing.storage: filesystem\nexecution.checkpointing.dir: /a": "/a",
	} {
		s := New()
		err := s.ParseFile("f", []byte(text))
		s.Resolve()
		if err != nil || Get[string](s, CheckpointDir) != want {
			t.Errorf("%q: directory %q, error %v", text, Get[string](s, CheckpointDir), err)
		}
	}
}

func TestLimitsOfAFile(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		size int64
		want string
	}{
		"size":        {size: 2 << 30, want: "at most 262144"},
		"brackets":    {text: "a: " + strings.Repeat("[", 240_000), want: "max depth"},
		"lists":       {text: strings.Repeat("- ", 120_000), want: "max depth"},
		"nested keys": {text: strings.Repeat("{a: ", 9_000) + strings.Repeat("}", 9_000), want: "key of more than"},
		"long key":    {text: "? " + strings.Repeat("k", 200_000) + "\n:\n" + strings.Repeat(" a: 1\n", 5000), want: "key of more than"},
		"long value":  {text: "parallelism.default: " + strings.Repeat("9", 200_000), want: "(200000 bytes)"},
		"bad lines":   {text: strings.Repeat("a: 1\n", 5000), want: "more problems"},
	} {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(path, max(c.size, int64(len(c.text)))); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := New().ReadFile(path)
		runtime.ReadMemStats(&after)
		if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; err == nil || !strings.Contains(err.Error(), c.want) || len(err.Error()) > 4096 || mib > 150 {
			t.Errorf("%s: %d MiB, error %.200v", name, mib, err)
		}
	}
}
