//go:build long

package runner

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/host/remote"
)

func TestFlinkProgramArguments(t *testing.T) {
	t.Chdir(t.TempDir())
	const (
		common = `{"flags":[{"name":"topic","value":"a"}],"options":[{"key":"execution.checkpointing.dir","value":"/data","layer":"flag"}`
		fresh  = common + `],"fresh":1}`
		rewind = common + `,{"key":"execution.state-recovery.path","value":"/old","layer":"flag"}],"rewind":1}`
	)
	var topic string
	onCluster := func() *harness {
		h := newHarness(buildPipe, nil, WithConfigFile("absent.yaml"), Flags(func(f *flag.FlagSet) { f.StringVar(&topic, "topic", "", "") }))
		h.environ = []string{"WEIR_POSTGRES_URL=hunter2", "WEIR_KAFKA_SASL_PASSWORD=hunter2"}
		return h
	}
	plan := func(packed, args string, code int, texts ...string) {
		t.Helper()
		if err := os.WriteFile("job.json", []byte(packed), 0o600); err != nil {
			t.Fatal(err)
		}
		h := onCluster()
		wantOutput(t, h, h.run(strings.Fields("flink child plan . "+args)), code, texts...)
	}
	for _, tc := range []struct {
		packed, args, topic, dir string
		want                     remote.Restore
	}{
		{fresh, "--topic b -Dstate.checkpoints.dir=/new", "b", "/new", remote.Restore{Fresh: true, Nth: 1}},
		{fresh, "--fresh=false", "a", "/data", remote.Restore{}},
		{fresh, "--rewind -s file:/savepoint-0a1b2c-0123456789ab", "a", "/data", remote.Restore{Path: "/savepoint-0a1b2c-0123456789ab-weir", Rewind: true, Nth: 1}},
		{rewind, "--rewind=2", "a", "/data", remote.Restore{Path: "/old", Rewind: true, Nth: 2}},
		{rewind, "-s /other --accept-loss 4", "a", "/data", remote.Restore{Path: "/other", AcceptLoss: 4}},
		{rewind, "--fresh", "a", "/data", remote.Restore{Fresh: true, Nth: 1}},
	} {
		plan(tc.packed, tc.args+" -p 7", exitDone)
		shipped, err := readShippedJob(".")
		if err != nil {
			t.Fatal(err)
		}
		j, err := onCluster().prepareChild(shipped)
		if err != nil {
			t.Fatal(err)
		}
		if r := j.remoteJob(shipped, nil); r.Restore != tc.want || r.Checkpoint.Dir != tc.dir || topic != tc.topic {
			t.Errorf("%s: got %+v in %s with topic %q", tc.args, r.Restore, r.Checkpoint.Dir, topic)
		}
		properties, _ := os.ReadFile("plan.properties")
		options, _ := os.ReadFile("job.json")
		if all := string(properties) + string(options); !strings.Contains(all, "stage.0.parallelism=7\n") || strings.Contains(all, "hunter2") {
			t.Errorf("%s: the plan lacks the parallelism or has the cluster's secret:\n%s", tc.args, all)
		}
	}
	for args, want := range map[string]string{"--nope": "unknown flag", "run": "must be flags", "--child-dir /x": "pass them to flink jar", "--rewind": "add -s PATH", "--standby": "remove --standby"} {
		plan(fresh, args, exitUsage, want)
	}
}
