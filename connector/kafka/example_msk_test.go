package kafka_test

import (
	"context"
	"errors"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/console"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// awsCredentials is called for each login. For the role of an instance, a task or a pod, return the
// result of Credentials.Retrieve of the AWS SDK's configuration instead.
func awsCredentials(context.Context) (aws.Auth, error) {
	auth := aws.Auth{
		AccessKey:    os.Getenv("AWS_ACCESS_KEY_ID"),
		SecretKey:    os.Getenv("AWS_SECRET_ACCESS_KEY"),
		SessionToken: os.Getenv("AWS_SESSION_TOKEN"),
	}
	if auth.AccessKey == "" || auth.SecretKey == "" {
		return aws.Auth{}, errors.New("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	return auth, nil
}

// This job reads from Amazon MSK with an IAM identity. Run it with -Dkafka.security.protocol=SSL, and with
// the cluster's addresses for IAM (port 9098) in kafka.bootstrap.servers.
func ExampleClient_amazonMSK() {
	iam := kafka.Client(kgo.SASL(aws.ManagedStreamingIAM(awsCredentials)))
	runner.Main("orders", func(job *stream.Job) {
		orders := stream.From(job, "orders", kafka.Source("orders", codec.String(), iam))
		stream.To(orders, "out", console.Sink[string](os.Stdout, ""))
	})
}
