package hybrid

import (
	"cmp"
	"context"
	"strings"

	"github.com/weirstream/weir/internal/contract/ability"
)

// inputCodec is the codec of the enumerator. It implements ability.Input.
type inputCodec struct {
	renamedCodec[Enumeration]
	members []ability.Input
}

func (c inputCodec) DescribeInput() string {
	texts := make([]string, len(c.members))
	for i, m := range c.members {
		texts[i] = cmp.Or(m.DescribeInput(), "another source")
	}
	return strings.Join(texts, ", then ")
}

// InputChange asks only the source that was read last, because the state of the earlier ones is not stored.
func (c inputCodec) InputChange(ctx context.Context, stored []byte) (string, error) {
	e, err := c.Decode(stored)
	if err != nil || e.State == nil || e.Member < 0 || e.Member >= len(c.members) {
		return "", err
	}
	return c.members[e.Member].InputChange(ctx, e.State.Data)
}

func (inputCodec) StartsAtTime() bool { return false }
