//go:build long

package kafka

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/backoff"
)

func TestRefusedLoginsAreFatalOnlyIfTheyLast(t *testing.T) {
	for name, test := range map[string]struct {
		loggedIn      bool
		refusing, end time.Duration
		fatal         bool
	}{
		"first start":       {false, time.Hour, 2 * retryPause, true},
		"restarting broker": {true, 10 * time.Second, 10 * time.Second, false},
		"revoked password":  {true, time.Hour, maxRefusalGrace, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, start := newClientConfig(), time.Now()
			if test.loggedIn {
				c.logins.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, nil)
			}
			err := c.await(t.Context(), "testing", func(context.Context) error {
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
		c, start, reported := newClientConfig(), time.Now(), false
		c.logins.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, nil)
		r := &refusalHook{onPermanent: func(error) { reported = true }, grace: c.refusalGrace}
		for !reported && backoff.Sleep(t.Context(), time.Second) {
			r.OnBrokerConnect(kgo.BrokerMetadata{}, 0, nil, kerr.SaslAuthenticationFailed)
		}
		if took := time.Since(start); took != time.Second+maxRefusalGrace {
			t.Errorf("reported after %v", took)
		}
	})
}

func TestAcceptedLoginStartsTheGracePeriod(t *testing.T) {
	parallel(t)
	c, login, _ := loginCluster(t)
	sink := Sink("t", text{}, c.brokers(), login)
	c.writer(sink, &connectortest.Context{})
	if sink.config.refusalGrace() == 0 {
		t.Error("the next attempt would not wait for a restarting broker")
	}
}
