package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// inputCodec is the codec of the enumerator. It implements ability.Input.
type inputCodec struct {
	enumerationCodec
	config *sourceConfig
}

func (c inputCodec) DescribeInput() string {
	names := slices.Sorted(maps.Keys(c.config.named))
	if c.config.pattern != nil {
		names = append(names, c.config.pattern.String())
	}
	text := fmt.Sprintf("the topics %s starting at %s", strings.Join(names, ", "), c.config.start.identity())
	if c.config.stop != nil {
		text += " until " + c.config.stop.identity()
	}
	return text
}

func (c inputCodec) InputChange(_ context.Context, stored []byte) (string, error) {
	e, err := c.Decode(stored)
	if err != nil {
		return "", err
	}
	if unread := c.config.unknownTopics(&e); len(unread) > 0 {
		return "it has not read the topics " + strings.Join(unread, ", "), nil
	}
	return "", nil
}

func (inputCodec) StartsAtTime() bool { return true }

// unknownTopics returns the named topics that an enumerator did not find in its first discovery or since.
func (c *sourceConfig) unknownTopics(e *Enumeration) []string {
	if !e.Started {
		return nil
	}
	unknown := maps.Clone(c.named)
	for _, k := range e.Known {
		delete(unknown, k.Topic)
	}
	return slices.Sorted(maps.Keys(unknown))
}

// checkBoundedTopics refuses a restored bounded source that names other topics, which it would never read.
func (c *sourceConfig) checkBoundedTopics(restored *Enumeration) error {
	if c.stop == nil || restored == nil {
		return nil
	}
	if unread := c.unknownTopics(restored); len(unread) > 0 {
		return invalid(fmt.Sprintf("kafka source: a source with kafka.Until reads only the topics of its first start, which lack %s; "+
			"undo the change, or start with --fresh, or give the source another id and start with --allow-non-restored-state",
			strings.Join(unread, ", ")))
	}
	return nil
}
