//go:build long

package runner

import (
	"archive/zip"
	"bytes"
	"context"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/stream"
)

// writeELF writes the headers of a program with one segment.
func writeELF(t *testing.T, name string, machine elf.Machine, abi elf.OSABI, segment elf.ProgType) {
	t.Helper()
	data, err := binary.Append(nil, binary.LittleEndian, struct {
		elf.Header64
		elf.Prog64
	}{elf.Header64{
		Ident: [16]byte{0x7f, 'E', 'L', 'F', byte(elf.ELFCLASS64), byte(elf.ELFDATA2LSB), 1, byte(abi)},
		Type:  uint16(elf.ET_EXEC), Machine: uint16(machine), Version: 1, Phoff: 64, Ehsize: 64, Phentsize: 56, Phnum: 1,
	}, elf.Prog64{Type: uint32(segment)}})
	if err = errors.Join(err, os.WriteFile(name, data, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// enterJarDir changes to a temporary directory with binaries.
func enterJarDir(t *testing.T) {
	t.Chdir(t.TempDir())
	writeELF(t, "amd64", elf.EM_X86_64, elf.ELFOSABI_NONE, elf.PT_LOAD)
	writeELF(t, "dynamic", elf.EM_AARCH64, elf.ELFOSABI_NONE, elf.PT_INTERP)
	writeELF(t, "riscv", elf.EM_RISCV, elf.ELFOSABI_NONE, elf.PT_LOAD)
	writeELF(t, "freebsd", elf.EM_X86_64, elf.ELFOSABI_FREEBSD, elf.PT_LOAD)
	if err := os.WriteFile("weir.yaml", []byte("kafka.bootstrap.servers: file:1\nlog.level: warn\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFlinkRefusalsAndWarnings(t *testing.T) {
	enterJarDir(t)
	type opaque struct{ F func() }
	noWireForm := func(j *stream.Job) {
		source := datagen.Source(1, func(int64) opaque { return opaque{} })
		stream.To(stream.Rebalance(stream.From(j, "in", source)), "out", connector.Discard[opaque]())
	}
	for _, tc := range []struct {
		flags string
		build func(*stream.Job)
		code  int
		want  string
	}{
		{"--runtime-mode BATCH", buildPipe, exitUsage, "BATCH selects batch mode, which is not available on Flink: pass --runtime-mode STREAMING"},
		{"--runtime-mode AUTOMATIC", buildPipe, exitUsage, "AUTOMATIC selects batch mode"},
		{"--standby", buildPipe, exitUsage, "remove --standby"},
		{"--http 9000", buildPipe, exitUsage, "flag --http: a job on Flink serves no HTTP"},
		{"--rewind", buildPipe, exitUsage, "add -s PATH"},
		{"--binary weir.yaml", buildPipe, exitUsage, "GOOS=linux"},
		{"--binary freebsd", buildPipe, exitUsage, "is not a Linux program"},
		{"--binary riscv", buildPipe, exitUsage, "not for amd64 or arm64"},
		{"--binary amd64", buildPipe, exitUsage, "once for each architecture"},
		{"--installed-binary /opt/job", buildPipe, exitUsage, "remove one of the flags"},
		{"--child-dir run", buildPipe, exitUsage, "must be an absolute path"},
		{"--detach", buildPipe, exitUsage, "unknown flag -detach"},
		{"-s /\xff", buildPipe, exitUsage, "not valid UTF-8"},
		{"--checkpoint-dir memory:", buildPipe, exitFailed, "--checkpoint-dir"},
		{"-Dexecution.checkpointing.mode=AT_LEAST_ONCE", buildPipe, exitFailed, "cannot run on Flink"},
		{"--checkpoint-interval 1s", buildExactlyOnce, exitFailed, `"once"`},
		{"", noWireForm, exitFailed, "WireCodec"},
		{"--binary dynamic", buildPipe, exitDone, "CGO_ENABLED=0"},
		{"-Dexecution.stop.timeout=1s", buildPipe, exitDone, "execution.stop.timeout has no effect on Flink"},
		{"-Dpostgres.url=postgres://ann:hunter2@db", buildPipe, exitUsage, "set postgres.url-file to a file"},
		{"-Dkafka.sasl.mechanism=PLAIN -Dkafka.sasl.username=me", buildPipe, exitDone, "unless WEIR_KAFKA_SASL_PASSWORD is set"},
	} {
		h := newHarness(tc.build, nil)
		code := h.run(strings.Fields("flink jar job.jar --checkpoint-dir /data --binary amd64 " + tc.flags))
		wantOutput(t, h, code, tc.code, tc.want)
		if written := os.Remove("job.jar") == nil; written != (code == exitDone) || strings.Contains(h.err.String(), "hunter2") {
			t.Errorf("%s: jar written: %v\n%s", tc.flags, written, &h.err)
		}
	}
	h := newHarness(buildPipe, nil)
	wantOutput(t, h, h.run(strings.Fields("flink jar job.jar --checkpoint-interval 1s --binary amd64")), exitUsage, "that all its machines can reach")
}

func TestFlinkJarConfiguresTheChild(t *testing.T) {
	enterJarDir(t)
	var topics []string
	var slow bool
	options := []Option{
		WithConfigFile("weir.yaml"), WithOption(config.CheckpointDir, "data"), WithOption(config.CheckpointInterval, "1s"),
		Flags(func(f *flag.FlagSet) {
			topics = nil
			f.Func("topic", "", func(s string) error { topics = append(topics, s); return nil })
			f.BoolVar(&slow, "slow", false, "")
		}),
	}
	var jars [2][]byte
	for i := range jars {
		h := newHarness(buildPipe, nil, options...)
		h.leadingArgs = []string{"job"}
		h.environ = []string{"WEIR_POSTGRES_URL=host=db", "WEIR_EXECUTION_CHECKPOINTING_TOLERABLE_FAILED_CHECKPOINTS=infinite", "WEIR_STATE_BACKEND_LSM_MEMORY=3mb"}
		code := h.run(strings.Fields("flink jar --topic a job.jar --slow --topic b --binary dynamic --binary amd64 --checkpoint-interval 0 --rewind=2 -s file:/s/savepoint-0a1b2c-0123456789ab" +
			" -Drestart-strategy.type=fixed-delay -Drestart-strategy.fixed-delay.attempts=infinite"))
		wantOutput(t, h, code, exitDone)
		jars[i], _ = os.ReadFile("job.jar")
	}
	if info, err := os.Stat("job.jar"); err != nil || info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" || !bytes.Equal(jars[0], jars[1]) {
		t.Fatalf("the jar is not private, or differs between runs: %v, %v", info, err)
	}
	jar, err := zip.NewReader(bytes.NewReader(jars[0]), int64(len(jars[0])))
	if err != nil {
		t.Fatal(err)
	}
	read := func(name string) string {
		data, err := fs.ReadFile(jar, name)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	all := read("META-INF/MANIFEST.MF") + read("weir/bin/amd64") + read("weir/bin/arm64") + read("weir/plan.properties")
	for _, want := range []string{"Main-Class", "arg.0=job\n", ".parallelism=0\n", "flink.restart-strategy.fixed-delay.attempts=2147483647\n", "flink.execution.checkpointing.timeout=1800000 ms\n"} {
		if !strings.Contains(all, want) {
			t.Errorf("the jar lacks %q:\n%s", want, read("weir/plan.properties"))
		}
	}

	var shipped shippedJob
	dir, _ := filepath.Abs("data")
	if err := json.Unmarshal([]byte(read("weir/job.json")), &shipped); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir()) // The cluster has neither the file nor the working directory.
	child := newHarness(buildPipe, nil, options...)
	child.environ = []string{"WEIR_LOG_LEVEL=debug", "WEIR_POSTGRES_URL=other"}
	j, err := child.prepareChild(&shipped)
	if err != nil {
		t.Fatal(err)
	}
	r, postgres := j.remoteJob(&shipped, nil), j.values.Postgres()
	if c := r.Checkpoint; r.Parallelism != 0 || c.Dir != dir || c.Interval != 0 || c.TolerableFailures != -1 || r.LSMMemory != 3<<20 ||
		r.Restore.Path != "/s/savepoint-0a1b2c-0123456789ab-weir" || !r.Restore.Rewind || r.Restore.Nth != 2 {
		t.Errorf("got %+v", r)
	}
	if !slices.Equal(topics, []string{"a", "b"}) || !slow || j.logLevel() != slog.LevelDebug ||
		postgres.URL() != "host=db" || postgres.OverridesCode || j.kafka.Brokers[0] != "file:1" || j.kafka.BrokersOverrideCode {
		t.Errorf("got topics %v, slow %v, level %v, %+v, %+v", topics, slow, j.logLevel(), postgres, j.kafka)
	}
}

func TestLeadingArgs(t *testing.T) {
	for _, tc := range [][3]string{
		{"bin flink submit URL", "flink submit URL", ""},
		{"bin job flink flink submit URL", "flink submit URL", "job flink"},
		{"bin job flink submit URL", "flink submit URL --added", "job"},
		{"bin --deploy", "flink submit URL", ""},
	} {
		if got := strings.Join(leadingArgs(strings.Fields(tc[0]), strings.Fields(tc[1])), " "); got != tc[2] {
			t.Errorf("%q: got %q", tc, got)
		}
	}
}

func TestFlinkChildRemovesOnlyItsDirectory(t *testing.T) {
	t.Chdir(t.TempDir()) // It keeps the path of the socket short.
	for _, tc := range []struct {
		role, job string
		code      int
		want      string
	}{
		{"master", `{"options":[{"key":"execution.checkpointing.dir","value":"/data","layer":"flag"}]}`, exitDone, `INFO msg="options set"`},
		{"worker", `{"options":[{"key":"execution.checkpointing.dir","value":"/data","layer":"flag"}]}`, exitDone, ""},
		{"worker", `no JSON`, exitFailed, "ERROR the worker of job test-job failed: read job.json"},
	} {
		if err := errors.Join(os.Mkdir("child", 0o700), os.WriteFile("child/job.json", []byte(tc.job), 0o600)); err != nil {
			t.Fatal(err)
		}
		h := newHarness(buildPipe, nil)
		h.stdin = strings.NewReader("")
		code := h.run([]string{"flink", "child", tc.role, "child", "0"})
		wantOutput(t, h, code, tc.code)
		if _, err := os.Stat("child"); errors.Is(err, fs.ErrNotExist) != (code == exitDone) || !strings.HasPrefix(h.err.String(), tc.want) {
			t.Errorf("%s: directory: %v; log:\n%s", tc.role, err, &h.err)
		}
	}
}

func TestFlinkChildDoesNotWaitForBlockedCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blocked := make(chan struct{})
		defer close(blocked)
		err := untilInputEnds(strings.NewReader(""), func(context.Context) error { <-blocked; return nil })
		if err == nil || !strings.Contains(err.Error(), "did not end within 10s") {
			t.Errorf("got %v", err)
		}
		input, open := io.Pipe()
		defer open.Close()
		if err := untilInputEnds(input, func(context.Context) error { return fs.ErrClosed }); !errors.Is(err, fs.ErrClosed) {
			t.Errorf("got %v", err)
		}
	})
}
