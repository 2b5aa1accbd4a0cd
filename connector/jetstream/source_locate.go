package jetstream

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"
)

// The answer to STREAM.MSG.GET has the message's data in Base64, so it can exceed max_payload. A leaf node that
// receives such an answer closes its connection to the hub, which all its clients share.

// maxPeeks is how many consumers a look-up creates until the servers place one on the stream's leader.
const maxPeeks = 20

var errFollower = errors.New("the servers have placed no consumer on the stream's leader")

// largeSize returns the size of a message above which that answer approaches max_payload.
func largeSize(nc *nats.Conn) int { return int(nc.MaxPayload() * 2 / 3) }

// answerMayNotFit reports whether the stream allows large messages and may be behind a leaf connection.
func (c *connection) answerMayNotFit(info *natsjs.StreamInfo) bool {
	js, err := c.client()
	if err != nil {
		return true // The next request reports the error.
	}
	nc, at := js.Conn(), info.Cluster
	local := at != nil && (at.Leader == nc.ConnectedServerName() || at.Name != "" && at.Name == nc.ConnectedClusterName())
	return !local && (info.Config.MaxMsgSize <= 0 || int(info.Config.MaxMsgSize) > largeSize(nc))
}

// locate returns the sequence and the time of a message of any size, or nil if no message matches. It covers at least
// the messages that info describes. The query must not have LastFor.
func (c *connection) locate(ctx context.Context, info *natsjs.StreamInfo, q messageQuery) (m *storedMessage, err error) {
	if !c.answerMayNotFit(info) {
		return c.message(ctx, q)
	}
	for range maxPeeks {
		err = c.request(ctx, func(ctx context.Context, js natsjs.JetStream) (err error) {
			m, err = peek(ctx, js, info, q)
			return err
		})
		if !errors.Is(err, errFollower) {
			break
		}
	}
	if hasCode(err, natsjs.JSErrCodeMaximumConsumersLimit) { // The limit may allow only the consumers of the splits.
		return c.message(ctx, q)
	}
	return m, err
}

// peek answers a query with a consumer that delivers only headers.
func peek(ctx context.Context, js natsjs.JetStream, info *natsjs.StreamInfo, q messageQuery) (*storedMessage, error) {
	config := consumerAt(q)
	config.HeadersOnly, config.InactiveThreshold = true, requestTimeout
	remote, err := createConsumer(ctx, js, &info.Config, config)
	if err != nil {
		return nil, err
	}
	created := remote.CachedInfo()
	defer deleteConsumer(ctx, js, created)
	if created.NumPending == 0 {
		if info.Config.Replicas > 1 && (created.Cluster == nil || info.Cluster == nil || created.Cluster.Leader != info.Cluster.Leader) {
			return nil, errFollower // A follower may lag, so only the leader can show that a message is absent.
		}
		return nil, nil
	}
	m, err := remote.Next(natsjs.FetchContext(ctx))
	if err != nil {
		return nil, err
	}
	meta, err := m.Metadata()
	if err != nil {
		return nil, err
	}
	sequence := int64(meta.Sequence.Stream)
	if q.NextFor == "" && sequence != q.Sequence {
		return nil, nil
	}
	return &storedMessage{Sequence: sequence, Time: meta.Timestamp}, nil
}
