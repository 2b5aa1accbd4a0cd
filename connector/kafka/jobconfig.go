package kafka

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/jobcontext"
)

// withJobConfig returns a copy of c whose client has the job's settings.
func (c *sourceConfig) withJobConfig(ctx context.Context) *sourceConfig {
	complete := *c
	complete.Config = *c.Config.WithJobConfig(ctx)
	return &complete
}

// withJobConfig returns a copy of c whose client has the job's settings.
func (c *sinkConfig) withJobConfig(ctx context.Context) *sinkConfig {
	complete := *c
	complete.Config = *c.Config.WithJobConfig(ctx)
	complete.applyTopicKey(ctx)
	return &complete
}

// fetchBudget returns the budget that a reader shares with the other readers.
func (c *sourceConfig) fetchBudget(ctx context.Context) *jobcontext.FetchBudget {
	if s := jobcontext.From(ctx).Kafka; s != nil && s.Fetches != nil {
		return s.Fetches
	}
	return c.ownBudget
}

// applyTopicKey applies the key bad-records.ID.topic.
func (c *sinkConfig) applyTopicKey(ctx context.Context) {
	keys := jobcontext.From(ctx).BadRecords
	switch topic := keys.Topic.Use(); topic {
	case "":
	case c.topic, c.markers():
		c.Err = invalid(fmt.Sprintf("kafka sink: bad-records.%s.topic is %s, which the sink uses for its records or markers; name another topic", keys.Operator, topic))
	default:
		c.skipUnwritable, c.deadLetterTopic = true, topic
	}
}
