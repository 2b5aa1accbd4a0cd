//go:build long

package reports

import (
	"archive/zip"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// asProgram is the variable that makes the test binary a job's program.
const asProgram = "LEAKS_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) == "" {
		os.Exit(m.Run())
	}
	runner.Main("orders", func(j *stream.Job) {
		discard(stream.From(j, "in", kafka.Source("in", codec.String())), "out")
	}, runner.Flags(func(f *flag.FlagSet) {
		f.String("api-token", "", "")
		f.String("api-token-file", "", "")
		f.String("database", "", "")
	}))
}

// packJar runs "flink jar". It returns the messages and the content of the jar, and the command's error.
func packJar(t *testing.T, env []string, flags string) (string, error) {
	self, err := os.Executable()
	expect.NoError(t, err)
	jar := filepath.Join(t.TempDir(), "job.jar")
	args := []string{"flink", "jar", jar, "--installed-binary", "/opt/orders", "--checkpoint-dir", t.TempDir()}
	command := exec.CommandContext(t.Context(), self, append(args, strings.Fields(flags)...)...)
	command.Env = append(env, asProgram+"=1")
	shown, err := command.CombinedOutput()
	if err != nil {
		if _, statErr := os.Stat(jar); statErr == nil {
			t.Error("the failed command has left a jar")
		}
		return string(shown), err
	}
	archive, err := zip.OpenReader(jar)
	expect.NoError(t, err)
	for _, f := range archive.File {
		if !f.FileInfo().IsDir() {
			content, err := fs.ReadFile(archive, f.Name)
			expect.NoError(t, err)
			shown = append(shown, content...)
		}
	}
	return string(shown), archive.Close()
}

func TestJar(t *testing.T) {
	t.Parallel()
	user := []string{"WEIR_KAFKA_SECURITY_PROTOCOL=SASL_SSL", "WEIR_KAFKA_SASL_MECHANISM=PLAIN", "WEIR_KAFKA_SASL_USERNAME=orders"}
	for _, c := range []struct {
		variable, flags string
		// remedy is a part of the refusal, or empty if there must be a jar.
		remedy string
	}{
		{variable: "WEIR_KAFKA_SASL_PASSWORD=" + marker, remedy: "set kafka.sasl.password-file"},
		{flags: "-Dkafka.sasl.password=" + marker, remedy: "set kafka.sasl.password-file"},
		{variable: "WEIR_POSTGRES_URL=postgres://ann:" + marker + "@db/shop", remedy: "set postgres.url-file"},
		{variable: "WEIR_POSTGRES_URL=host=db password=" + marker, remedy: "set postgres.url-file"},
		{flags: "--api-token " + marker, remedy: "read it from a file"},
		{flags: "--database postgres://ann:" + marker + "@db/shop", remedy: "read it from a file"},
		{variable: "WEIR_HTTP_TOKEN=0123456789abcdef" + marker},
		{variable: "WEIR_POSTGRES_URL=postgres://ann@db/shop"},
		{flags: "-Dkafka.sasl.password-file=/etc/password -Dpostgres.url-file=/etc/url --api-token-file /etc/token"},
	} {
		env := slices.Clone(user)
		if c.variable != "" {
			env = append(env, c.variable)
		}
		shown, err := packJar(t, env, c.flags)
		if strings.Contains(shown, marker) {
			t.Errorf("%s %s: the messages or the jar have the marker", c.variable, c.flags)
		}
		if refused := err != nil; refused != (c.remedy != "") || !strings.Contains(shown, c.remedy) {
			t.Errorf("%s %s: the command ended with %v, want the remedy %q:\n%.1000s", c.variable, c.flags, err, c.remedy, shown)
		}
	}
}
