package kafkatest_test

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/connector/kafka/kafkatest"
)

// A test starts a broker and passes its address to the job. example_job_test.go has a complete test.
func ExampleStart() {
	var t *testing.T // This is the argument of the test function.
	broker := kafkatest.Start(t)
	broker.Produce("words", "a", "b")
	// Start the job here, with runner.WithOption("kafka.bootstrap.servers", broker.Addr()).
	fmt.Println(kafkatest.Values(broker.Await("shouts", 2)))
}
