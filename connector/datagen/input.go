package datagen

import (
	"context"
	"fmt"
)

// inputCodec is the codec of the enumerator. It implements ability.Input.
type inputCodec struct {
	enumerationCodec
	records int64
}

// DescribeInput has only the length, because the records come from a function.
func (c inputCodec) DescribeInput() string {
	if c.records < 0 {
		return "endless records"
	}
	return fmt.Sprintf("%d records", c.records)
}

func (inputCodec) InputChange(context.Context, []byte) (string, error) { return "", nil }
func (inputCodec) StartsAtTime() bool                                  { return false }
