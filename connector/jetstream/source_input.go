package jetstream

import (
	"context"
	"fmt"
)

// inputCodec is the codec of the enumerator. It implements ability.Input.
type inputCodec struct {
	enumerationCodec
	config *sourceConfig
}

func (c inputCodec) DescribeInput() string {
	text := fmt.Sprintf("the subjects %v of stream %s starting at %v", c.config.filters, c.config.stream, c.config.start)
	if c.config.stop != nil {
		text += " until " + c.config.stop.String()
	}
	return text
}

func (c inputCodec) InputChange(_ context.Context, stored []byte) (string, error) {
	e, err := c.Decode(stored)
	if err != nil || !e.stored.started() {
		return "", err
	}
	if was := e.stored; was.Stream != c.config.stream || len(without(c.config.filters, was.Filters)) > 0 {
		return fmt.Sprintf("it has read the subjects %v of stream %s", was.Filters, was.Stream), nil
	}
	return "", nil
}

func (inputCodec) StartsAtTime() bool { return true }
