package runner

import (
	"context"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/jobcontext"
)

func TestKafkaPasswordReachesTheJobButNoOutput(t *testing.T) {
	for _, command := range []string{"run --log-level debug", "graph", "graph --output json"} {
		var password string
		maker, _ := fake(func(ctx context.Context, _ *fakeEngine) error {
			password = jobcontext.From(ctx).Kafka.Password()
			return nil
		})
		h := newHarness(buildPipe, maker)
		h.environ = []string{"WEIR_KAFKA_SASL_PASSWORD=hunter2"}
		code := h.run(strings.Fields(command + " -Dkafka.sasl.mechanism=PLAIN -Dkafka.sasl.username=me"))
		output := h.out.String() + h.err.String()
		if code != exitDone || strings.Contains(output, "hunter2") || !strings.Contains(output, "***") {
			t.Errorf("%s: exit code %d:\n%s", command, code, output)
		}
		if strings.HasPrefix(command, "run") && password != "hunter2" {
			t.Errorf("the job got the password %q", password)
		}
	}
}

func TestInvalidKafkaOptionsAreUsageErrors(t *testing.T) {
	for option, want := range map[string]string{
		"-Dkafka.bootstrap.servers=a:1;b:2": "separated by commas",
		"-Dkafka.sasl.mechanism=PLAIN":      "needs kafka.sasl.username",
	} {
		h := newHarness(buildPipe, nil)
		if code := h.run([]string{"run", option}); code != exitUsage || !strings.Contains(h.err.String(), want) {
			t.Errorf("%s: exit code %d:\n%s", option, code, h.err.String())
		}
	}
}
