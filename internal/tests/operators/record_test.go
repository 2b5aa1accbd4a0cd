package operators

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

const ms = time.Millisecond

// rec is the record of all tests that need no type of their own, because each further type compiles the generic API again.
// Operators are keyed by Key or by Ref, and report their results in Text. At is the event time in milliseconds.
type rec struct {
	Key    string
	Ref, N int64
	Text   string
	At     int64
}

type (
	recs  = stream.Stream[rec]
	texts = stream.Stream[string]
)

func (r rec) key() string      { return r.Key }
func (r rec) ref() int64       { return r.Ref }
func (r rec) n() int64         { return r.N }
func (r rec) score() float64   { return float64(r.N) }
func (r rec) time() time.Time  { return at(r.At) }
func (r rec) describe() string { return fmt.Sprint(r) }

func byKey(in recs) stream.Keyed[string, rec] { return stream.KeyBy(in, rec.key) }

func at(millis int64) time.Time    { return time.UnixMilli(millis) }
func millis(n int64) time.Duration { return time.Duration(n) * ms }

// maxDisorder is the largest number of milliseconds by which a record of disorderedRecords is ahead of its position.
const maxDisorder = 20

// disorderedRecords returns n records with random keys below keys. N is the position of a record, and its event time is
// after that position.
func disorderedRecords(seed uint64, n, keys int64) (records []rec) {
	r := rand.New(rand.NewPCG(seed, 3))
	for i := range n {
		key := r.Int64N(keys)
		records = append(records, rec{Key: fmt.Sprint("k", key), Ref: key, N: i, Text: fmt.Sprint(i), At: i + 1 + r.Int64N(maxDisorder)})
	}
	return records
}

// script returns the records of disorderedRecords with a watermark after every seventh. No record is late.
func script(records []rec) (items []jobtest.Item[rec]) {
	for _, v := range records {
		items = append(items, jobtest.R(v, v.At))
		if v.N%7 == 0 {
			items = append(items, jobtest.WM[rec](v.N))
		}
	}
	return items
}

// scripted adds a source for the script of the records. Its watermarks do not depend on the clock, so even in a job
// of a few milliseconds, some timers fire before a crash and others after it.
func scripted(j *stream.Job, records []rec) recs { return jobtest.Script(j, "in", script(records)...) }
