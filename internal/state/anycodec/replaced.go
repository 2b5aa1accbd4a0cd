package anycodec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// DefaultFormat returns the format of c.Replaced, or that of c if it replaces no codec.
func (c *Codec) DefaultFormat() codec.Format { return cmp.Or(c.Replaced, c).Format }

// ReadingReplaced returns a codec that also decodes the bytes of c.Replaced. It is for records that a restore
// cannot reach to convert them, such as those of agg.Top inside an aggregator of the user.
func (c *Codec) ReadingReplaced() *Codec {
	if c.Replaced == nil {
		return c
	}
	old, _, err := c.Resolve(c.Replaced.Format)
	if err != nil {
		return c
	}
	both, wasJSON := *c, c.Replaced.Format.ID == "json"
	both.Plan = nil
	// A JSON object is practically never a valid wire encoding, but the JSON of a structpb.Value, such as 88, can be one.
	oldFirst := strings.Contains(c.Format.Schema, `"message":"google.protobuf.Value"`)
	both.Decode = func(src []byte, v erased.Ref) error {
		// JSON is often a valid sequence of Avro numbers, whereas Avro is practically never an object with members.
		if wasJSON && bytes.HasPrefix(src, []byte(`{"`)) && json.Valid(src) && old(src, v) == nil {
			return nil
		}
		if oldFirst && old(src, v) == nil {
			return nil
		}
		err := c.Decode(src, v)
		if err != nil && old(src, v) == nil {
			return nil
		}
		return err
	}
	return &both
}
