package jobcontext

// RowKind is the meaning of an upsert from a source that can read its splits again. The splits of Kafka store it.
type RowKind uint8

const (
	// NewRow is an upsert that the table has not received before.
	NewRow RowKind = iota
	// RepeatedRow is an upsert that the table has received before, perhaps with fewer fields.
	RepeatedRow
	// RepeatedKey is the key of such an upsert. It shows that the split still has the row.
	RepeatedKey
	// ReloadEnd is no upsert. It follows the last record of one split's reload.
	ReloadEnd
)

// RowBatch is how the reader of table.From describes the upserts of the current poll, which upserts cannot do
// themselves. It is zero before each poll.
type RowBatch struct {
	// Split identifies the split across restores. It is not 0.
	Split uint32
	// The first Repeated upserts have the kind RepeatedAs, and the others are new.
	Repeated   int
	RepeatedAs RowKind
	// Ended is the number of splits whose reload ends after these upserts. A reload covers Reloading splits in all
	// readers together. It lasts for one attempt, and the table then deletes the rows that have not arrived.
	Ended, Reloading int
}

// RowOrigin is the part of a RowBatch that travels with one record.
type RowOrigin struct {
	// Time is the timestamp of the record.
	Time int64
	// Split is RowBatch.Split, or RowBatch.Reloading for a ReloadEnd.
	Split uint32
	Kind  RowKind
}

// Origin returns the origin of the upsert at an index. It is zero if the reader has not described the batch.
func (b *RowBatch) Origin(index int, millis int64) RowOrigin {
	switch {
	case b.Split == 0:
		return RowOrigin{}
	case index < b.Repeated:
		return RowOrigin{Time: millis, Split: b.Split, Kind: b.RepeatedAs}
	}
	return RowOrigin{Time: millis, Split: b.Split}
}
