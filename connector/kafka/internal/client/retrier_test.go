package client

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRefusedLoginsAreFatalOnlyIfTheyLast(t *testing.T) {
	for name, test := range map[string]struct {
		loggedIn      bool
		refusing, end time.Duration
		fatal         bool
	}{
		"first start":       {false, time.Hour, 2 * RetryPause, true},
		"restarting broker": {true, 10 * time.Second, 10 * time.Second, false},
		"revoked password":  {true, time.Hour, maxRefusalGrace, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, start := NewConfig(), time.Now()
			if test.loggedIn {
				c.logins.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, nil)
			}
			err := c.Await(t.Context(), "testing", func(context.Context) error {
				if time.Since(start) < test.refusing {
					return kerr.SaslAuthenticationFailed
				}
				return nil
			})
			if (err != nil) != test.fatal || errors.Is(err, connector.ErrFatal) != test.fatal || time.Since(start) != test.end {
				t.Errorf("%s: error %v after %v", name, err, time.Since(start))
			}
		})
	}
}

func TestRefusedConnectionsAreReportedOnlyIfTheyLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewConfig()
		start := time.Now()
		reported := false
		c.logins.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, nil)
		r := &refusalHook{onPermanent: func(error) { reported = true }, grace: c.RefusalGrace}
		for !reported && backoff.Sleep(t.Context(), time.Second) {
			r.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, kerr.SaslAuthenticationFailed)
		}
		if took := time.Since(start); took != time.Second+maxRefusalGrace {
			t.Errorf("reported after %v", took)
		}
	})
}

// One refusal may come from a broker that is starting.
func TestOneRefusalIsNotFatal(t *testing.T) {
	refuse := kerr.SaslAuthenticationFailed
	var told []error
	r := &refusalHook{onPermanent: func(err error) { told = append(told, err) }, grace: func() time.Duration { return 0 }}
	one, two := kgo.BrokerMetadata{Host: "one", Port: 9092}, kgo.BrokerMetadata{Host: "two", Port: 9092}
	for _, c := range []struct {
		broker kgo.BrokerMetadata
		err    error
	}{{one, refuse}, {one, refuse}, {two, refuse}, {one, nil}, {one, refuse}, {one, refuse}, {two, io.EOF}, {two, refuse}} {
		r.OnBrokerConnect(c.broker, 0, nil, c.err)
	}
	if len(told) > 0 {
		t.Errorf("told of %v", told)
	}
	r.OnBrokerConnect(one, 0, nil, refuse)
	if len(told) != 1 {
		t.Fatalf("told of %v", told)
	}
	expect.Error(t, told[0], "kafka broker one:9092 refuses connections")
	if !errors.Is(told[0], connector.ErrFatal) {
		t.Errorf("%v is not fatal", told[0])
	}
}
