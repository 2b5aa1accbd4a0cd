package kafka

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
)

// publisher implements writeahead.Publisher.
//
// Kafka cannot compare and set a marker, so the publisher relies on fencing. All processes use the
// same transactional id for a key, and each reads the marker after it has initialized the id. A
// transaction can therefore commit only if no other process has published since that read.
//
// The records are durable in the log before their checkpoint completes, and stay there until the marker has passed
// them. A batch and its marker are one transaction, so a crash commits both or neither. The next process initializes
// the id, which ends that transaction, and continues after the marker that it then reads. An expired transaction
// therefore loses nothing either.
type publisher struct {
	committer connector.CommitterContext
	config    *sinkConfig
	// session is nil after an error, so that the next try reads the marker and the settings of the
	// topics again.
	session *publishSession
	// hanging and topics outlive the sessions, which share them.
	hanging hangingCheck
	topics  kadm.TopicsSet
	// checking is held while records are checked. The publishers of one committer share it, because the engine sets
	// the bad records of a committer aside one at a time.
	checking *sync.Mutex
}

// newPublisher does not connect.
func newPublisher(committer connector.CommitterContext, c *sinkConfig, checking *sync.Mutex) *publisher {
	p := &publisher{committer: committer, config: c, hanging: hangingCheck{log: committer.Logger()}, checking: checking}
	for _, topic := range []string{c.markers(), c.topic, c.deadLetterTopic} {
		if topic != "" {
			p.topics.Add(topic)
		}
	}
	return p
}

// openPublisher checks the brokers and the marker topic.
func openPublisher(ctx context.Context, committer connector.CommitterContext, c *sinkConfig) (writeahead.Publisher[*kgo.Record], error) {
	p := newPublisher(committer, c, new(sync.Mutex))
	err := p.inSession(ctx, func(s *publishSession) error {
		s.markers.warnOfFewReplicas(ctx, committer.Logger(), c.topic)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return p, nil
}

// inSession calls fn with the session, which it opens if necessary. It closes the session if fn
// fails or ctx ends.
func (p *publisher) inSession(ctx context.Context, fn func(*publishSession) error) (err error) {
	isNew := p.session == nil
	if isNew {
		if p.session, err = newPublishSession(ctx, p.committer, p.config); err != nil {
			return err
		}
		// The check replaces its client after a network error, and the session must keep its own.
		p.hanging.txnClient = newTxnClient(&p.session.config.Config)
		p.session.hanging, p.session.topics = &p.hanging, p.topics
		p.session.checking = p.checking
	}
	stop := context.AfterFunc(ctx, p.session.cancel)
	if isNew {
		err = p.session.connect()
	}
	if err == nil {
		err = fn(p.session)
	}
	if !stop() || err != nil {
		p.discard()
	}
	return err
}

func (p *publisher) discard() {
	if p.session != nil {
		p.session.close()
		p.session = nil
	}
}

func (p *publisher) Marker(ctx context.Context, key writeahead.Key) (m writeahead.Marker, err error) {
	err = p.inSession(ctx, func(s *publishSession) error {
		err := s.claim(key)
		m = s.marker
		return err
	})
	return m, err
}

func (p *publisher) Publish(ctx context.Context, b *writeahead.Batch[*kgo.Record]) error {
	if err := checkRecordFormat(b.Format); err != nil {
		return err
	}
	return p.inSession(ctx, func(s *publishSession) error {
		if s.producer == nil || s.key != b.Key {
			if err := s.claim(b.Key); err != nil {
				return err
			}
		}
		if s.marker != b.Previous {
			return fmt.Errorf("kafka sink: the marker %s is %d instead of %d; another process of the job may have published", b.Key, s.marker, b.Previous)
		}
		return s.publish(b.Encoded, b.Marker)
	})
}

func (p *publisher) Close() error {
	p.discard()
	return nil
}
