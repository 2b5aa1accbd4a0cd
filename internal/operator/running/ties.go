package running

import (
	"reflect"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/tiebreak"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// ties orders a new record among the stored records of its rank. It compares the record as state would return it,
// because a field that only the new record has would make the result depend on the order of arrival.
type ties struct {
	order tiebreak.Order
	// codec is nil if state returns all that order reads.
	codec   *anycodec.Codec
	encoded []byte
	decoded reflect.Value
	// candidate is the result of asStored for the current record, or nil before its first tie.
	candidate erased.Ref
}

// tiesOf returns a function that creates the ties of one subtask.
func tiesOf(c *declare.Call, records *anycodec.Type) func() *ties {
	order, codecOf := tiebreak.Of(records.Reflect), c.StoredCodec(records)
	if !c.HasRecordCodec(records.Reflect) && (!records.Pointers || !tiebreak.ReadsHidden(records.Reflect)) {
		return func() *ties { return &ties{order: order} }
	}
	return func() *ties {
		return &ties{order: order, codec: codecOf(), decoded: reflect.New(records.Reflect)}
	}
}

func (t *ties) nextRecord() { t.candidate = erased.Ref{} }

// precedes reports whether the current record comes before a stored record.
func (t *ties) precedes(record, stored erased.Ref) bool {
	if t.candidate.IsNil() {
		t.candidate = t.asStored(record)
	}
	return t.order(t.candidate, stored) < 0
}

// asStored returns the record itself if the codec fails. The state reports that failure if the record enters the ranking.
func (t *ties) asStored(record erased.Ref) erased.Ref {
	if t.codec == nil {
		return record
	}
	var err error
	t.encoded, err = t.codec.Append(t.encoded[:0], record)
	t.decoded.Elem().SetZero()
	if err != nil || t.codec.Decode(t.encoded, erased.RefOf(t.decoded)) != nil {
		return record
	}
	return erased.RefOf(t.decoded)
}
