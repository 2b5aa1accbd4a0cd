//go:build long

package kafka

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/aws"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// writeWithKeys runs a job that writes one compressible record. keys alternates keys and values.
func writeWithKeys(t *testing.T, sink func(stream.Stream[string]), keys ...string) {
	t.Helper()
	opts := []runner.Option{
		runner.WithParallelism(1), runner.WithOption("restart-strategy.type", "none"),
		runner.WithOption("execution.checkpointing.interval", "1 h"), runner.WithOption("execution.checkpointing.dir", "memory:"),
	}
	for i := 0; i < len(keys); i += 2 {
		opts = append(opts, runner.WithOption(keys[i], keys[i+1]))
	}
	err := runner.Run(deadline(t), "job", func(j *stream.Job) { sink(stream.FromSlice(j, "in", []string{strings.Repeat("a", 1000)})) }, opts...)
	if err != nil {
		t.Fatal(err)
	}
}

func TestCompressionKey(t *testing.T) {
	parallel(t)
	for name, test := range map[string]struct {
		key        string
		opts       []SinkOption
		writeAhead bool
		want       kgo.CompressionCodecType
	}{
		"none":         {key: "none", want: kgo.CodecNone},
		"exactly once": {key: "gzip", opts: []SinkOption{ExactlyOnce("p")}, want: kgo.CodecGzip},
		"write-ahead":  {key: "lz4", writeAhead: true, want: kgo.CodecLz4},
		"zstd":         {key: "zstd", want: kgo.CodecZstd},
		"code":         {key: "none", opts: []SinkOption{Client(kgo.ProducerBatchCompression(kgo.GzipCompression()))}, want: kgo.CodecGzip},
		"ignored":      {key: "none", opts: []SinkOption{IgnoreJobConfig()}, want: kgo.CodecSnappy},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			topic := c.topic(1)
			writeWithKeys(t, func(in stream.Stream[string]) {
				sink := Sink(topic, text{}, append(test.opts, c.brokers())...)
				if test.writeAhead {
					stream.To(in, "out", sink.WriteAhead("p"))
				} else {
					stream.To(in, "out", sink)
				}
			}, "kafka.compression.type", test.key)
			cl, err := kgo.NewClient(kgo.SeedBrokers(c.servers...), kgo.ConsumeTopics(topic))
			c.mustWrite(err)
			defer cl.Close()
			if records := cl.PollFetches(c.deadline()).Records(); len(records) != 1 || records[0].Attrs.CompressionType() != uint8(test.want) {
				t.Errorf("got %+v, want one record with the compression %d", records, test.want)
			}
		})
	}
}

func TestRefusedCompressionNamesTheKey(t *testing.T) {
	parallel(t)
	for _, answer := range []*kerr.Error{kerr.UnsupportedCompressionType, kerr.UnsupportedForMessageFormat} {
		c := newCluster(t)
		fault(c.fake, kmsg.Produce, -1, refuseProduce(answer))
		err := writeBatches(c, Sink(c.topic(1), text{}, c.brokers()), &connectortest.Context{}, []string{"a"})
		expect.Error(t, err, "kafka.compression.type")
		wantFatal(t, err, true)
	}
}

func TestOAuthExtensionsAccompanyTheToken(t *testing.T) {
	parallel(t)
	inCode := OAuthBearer(func(context.Context) (string, error) { return "t", nil })
	const extensions = "t\x01identityPoolId=pool-2\x01logicalCluster=lkc-1"
	for name, test := range map[string]struct {
		opts []SinkOption
		keys []string
		want string
	}{
		"file":    {nil, []string{"kafka.sasl.mechanism", "OAUTHBEARER", "kafka.sasl.token-file", writeFile(t, "t")}, extensions},
		"code":    {[]SinkOption{Client(kgo.ClientID("a")), inCode}, []string{"kafka.compression.type", "none"}, extensions},
		"ignored": {[]SinkOption{inCode, IgnoreJobConfig()}, nil, "t"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			topic, login := c.topic(1), acceptToken(c)
			writeWithKeys(t, func(in stream.Stream[string]) {
				stream.To(in, "out", Sink(topic, text{}, append(test.opts, c.brokers())...))
			}, append(test.keys, "kafka.sasl.oauthbearer.extensions", "logicalCluster=lkc-1, identityPoolId=pool-2")...)
			if got := *login.Load(); got != test.want {
				t.Errorf("the broker received %q, want %q", got, test.want)
			}
		})
	}
}

// The broker is an imitation, which does not verify the signature.
func TestLoginWithIAM(t *testing.T) {
	t.Setenv("AWS_REGION", "eu-west-1") // The address of a real broker includes its region.
	c := newCluster(t)
	topic := c.topic(1)
	var login atomic.Pointer[[]byte]
	fault(c.fake, kmsg.SASLHandshake, -1, func(req kmsg.Request) kmsg.Response { return req.ResponseKind() })
	fault(c.fake, kmsg.SASLAuthenticate, -1, func(req kmsg.Request) kmsg.Response {
		login.Store(&req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
		response := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		response.SASLAuthBytes = []byte(`{"version":"2020_10_22","request-id":"1"}`)
		return response
	})
	iam := Client(kgo.SASL(aws.ManagedStreamingIAM(func(context.Context) (aws.Auth, error) {
		return aws.Auth{AccessKey: "id", SecretKey: "secret"}, nil
	})))
	c.mustWrite(writeBatches(c, Sink(topic, text{}, c.brokers(), iam), &connectortest.Context{}, []string{"a"}))
	wantValues(t, c.values(topic), "a")
	var request map[string]string
	c.mustWrite(json.Unmarshal(*login.Load(), &request))
	if credential := request["x-amz-credential"]; !strings.HasPrefix(credential, "id/") || !strings.Contains(credential, "/eu-west-1/kafka-cluster/") {
		t.Errorf("the broker received %v", request)
	}
}
