package jetstream

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"
)

// streamInfo returns the leader's description of the stream. It refuses a stream whose consumers delete messages.
func (c *connection) streamInfo(ctx context.Context, opts ...natsjs.StreamInfoOpt) (info *natsjs.StreamInfo, err error) {
	err = c.request(ctx, func(ctx context.Context, js natsjs.JetStream) error {
		s, err := js.Stream(ctx, c.stream)
		if err != nil {
			return err
		}
		info = s.CachedInfo()
		if len(opts) > 0 {
			if info, err = s.Info(ctx, opts...); err != nil {
				return err
			}
		}
		if info.Config.Replicas > 1 && info.Cluster != nil && info.Cluster.Leader == "" {
			return errors.New("the stream has no leader") // The answer comes from a replica, which may lag.
		}
		return nil
	})
	if err == nil && info.Config.Retention != natsjs.LimitsPolicy {
		err = fatalf("the stream %s has the retention policy %s, which deletes messages that exactly-once delivery needs again; use a stream with limits retention", c.stream, info.Config.Retention)
	}
	return info, err
}

// messageQuery is a request of the API STREAM.MSG.GET.
type messageQuery struct {
	Sequence  int64      `json:"seq,omitempty"`
	StartTime *time.Time `json:"start_time,omitempty"`
	NextFor   string     `json:"next_by_subj,omitempty"`
	LastFor   string     `json:"last_by_subj,omitempty"`
}

type storedMessage struct {
	Subject  string    `json:"subject"`
	Sequence int64     `json:"seq"`
	Header   []byte    `json:"hdrs"`
	Time     time.Time `json:"time"`
}

// message returns nil if no message matches. It asks the leader, whereas the library's methods may ask a
// replica that lags.
func (c *connection) message(ctx context.Context, q messageQuery) (*storedMessage, error) {
	var answer struct {
		Message *storedMessage   `json:"message"`
		Error   *natsjs.APIError `json:"error"`
	}
	err := c.request(ctx, func(ctx context.Context, js natsjs.JetStream) error {
		body, err := json.Marshal(q)
		if err != nil {
			return err
		}
		reply, err := js.Conn().RequestWithContext(ctx, natsjs.DefaultAPIPrefix+"STREAM.MSG.GET."+c.stream, body)
		if err != nil {
			return err
		}
		switch err := json.Unmarshal(reply.Data, &answer); {
		case err != nil:
			return err
		case answer.Error == nil && answer.Message == nil:
			return natsjs.ErrInvalidJetStreamResponse
		case answer.Error != nil && answer.Error.ErrorCode != natsjs.JSErrCodeMessageNotFound:
			return answer.Error
		}
		return nil
	})
	return answer.Message, err
}

// firstOf returns the sequence of the oldest message, or of the next message if the stream is empty.
func firstOf(info *natsjs.StreamInfo) int64 {
	if info.State.Msgs == 0 {
		return endOf(info)
	}
	return int64(info.State.FirstSeq)
}

// endOf returns the sequence of the next message.
func endOf(info *natsjs.StreamInfo) int64 { return int64(info.State.LastSeq) + 1 }

// hasTrimmed reports whether the stream has had a sequence, and has deleted all messages up to it.
func hasTrimmed(info *natsjs.StreamInfo, sequence int64) bool {
	return sequence >= max(1, int64(info.Config.FirstSeq)) && sequence < firstOf(info)
}
