package kafka

import (
	"context"
	"crypto/x509"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
)

// The metadata of an added partition arrives after the client has ended its fetch session, while it
// sends its last metrics.
func TestClosingReaderBeginsNoFetch(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	first, added := c.topic(1), c.topic(1)
	c.put(first, 0, "a")
	config := &Source(first, text{}, c.brokers()).config
	cl, err := config.Open(config.consumerOptions()...)
	if err != nil {
		t.Fatal(err)
	}
	f := newPoller(config, consumer{Client: cl, refused: t.Context()}, &connectortest.Context{})
	add := func(topic string) {
		r := &activeSplit{Split: Split{Topic: topic, LeaderEpoch: -1}}
		f.splits[r.partition()] = r
		f.changes.seek(r.partition(), kgo.NewOffset().At(0))
		f.changes.apply(cl)
	}
	add(first)
	cl.PollFetches(c.deadline())

	closing, noteClosing := context.WithCancel(t.Context())
	defer noteClosing()
	c.fake.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.SleepControl(func() { <-closing.Done() })
		return nil, nil, false
	})
	id := c.fake.TopicInfo(added).TopicID
	var began atomic.Bool
	c.fake.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		request := r.(*kmsg.FetchRequest)
		for _, topic := range request.Topics {
			if topic.TopicID == id {
				began.Store(true)
			}
		}
		if len(request.Topics) == 0 && request.SessionEpoch == -1 {
			noteClosing()
		}
		return nil, nil, false
	})
	c.fake.ControlKey(int16(kmsg.PushTelemetry), func(kmsg.Request) (kmsg.Response, error, bool) {
		return nil, nil, true // The client waits a second for the response.
	})
	add(added)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if began.Load() {
		t.Error("the client began to fetch a partition while it closed")
	}
}

// From version 1.22.5, franz-go returns refused connections from a poll, long before the grace period ends.
func TestPolledRefusalDoesNotEndTheSource(t *testing.T) {
	f := &poller{probe: &probe{}}
	for _, refusal := range []error{kerr.SaslAuthenticationFailed, x509.UnknownAuthorityError{}} {
		f.handleFetchError(partition{number: -1}, refusal)
		if f.failed != nil {
			t.Fatalf("the source failed: %v", f.failed)
		}
	}
	f.handleFetchError(partition{number: -1}, kerr.ClusterAuthorizationFailed)
	if !errors.Is(f.failed, connector.ErrFatal) {
		t.Errorf("a missing permission gave %v, want a fatal error", f.failed)
	}
}
