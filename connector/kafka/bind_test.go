//go:build long

package kafka

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
)

// needsContext is a codec that works only after it is bound.
type needsContext struct{ text }

var errUnbound = errors.New("the codec was not bound to a context")

func (needsContext) Append([]byte, string) ([]byte, error)           { return nil, errUnbound }
func (needsContext) Decode([]byte) (string, error)                   { return "", errUnbound }
func (needsContext) WithContext(context.Context) codec.Codec[string] { return text{} }

func TestSourceAndSinksBindTheirCodec(t *testing.T) {
	parallel(t)
	c, login, _ := loginCluster(t)
	ctx := &connectortest.Context{Ctx: c.deadline(), LineageID: "l", Interval: time.Second}
	for _, opts := range [][]SinkOption{{c.brokers(), login}, {c.brokers(), login, ExactlyOnce("p")}} {
		w := c.writer(Sink("t", needsContext{}, opts...), ctx)
		c.mustWrite(w.Write([]string{"a"}, []int64{now()}))
		c.mustWrite(w.Flush(c.deadline()))
	}
	wantValues(t, c.read(Source("t", needsContext{}, Until(Latest()), c.brokers(), login), 1), "a")
}
