package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
)

func TestTransactionsUseTheConfigurationOfAJob(t *testing.T) {
	t.Parallel()
	fake, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "weir", "hunter2"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	servers := strings.Join(fake.ListenAddrs(), ",")
	file := filepath.Join(t.TempDir(), "weir.yaml")
	if err := os.WriteFile(file, []byte("parallelism.default: 2\nkafka.bootstrap.servers: "+servers+"\nkafka.sasl.username: weir\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := Program{Environ: []string{"WEIR_KAFKA_SASL_PASSWORD=hunter2"}}
	list := func(args ...string) result {
		r := run(t, p, "", append([]string{"kafka-transactions", "list", "--config", file}, args...)...)
		r.wantNot(t, "hunter2")
		return r
	}
	const mechanism = "kafka.sasl.mechanism=SCRAM-SHA-512"
	list("-D", mechanism).want(t, exitDone)
	list("-D", mechanism, "--id", "x").want(t, exitFailed, "the brokers at "+servers+" know no transaction")
	second := fake.ListenAddrs()[1]
	list("-D", mechanism, "--id", "x", "--bootstrap-servers", "SASL_PLAINTEXT://"+second).want(t, exitFailed, "the brokers at "+second+" know no transaction")

	list().want(t, exitUsage, "kafka.sasl.password needs kafka.sasl.mechanism")
	list("-D", "hunter2").want(t, exitUsage, "KEY=VALUE")
	list("-D", mechanism, "--bootstrap-servers", servers+":1").want(t, exitUsage, "flag --bootstrap-servers", "HOST:PORT")
}
