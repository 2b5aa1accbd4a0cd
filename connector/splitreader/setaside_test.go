package splitreader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/jobcontext"
)

// The test tries every mix of good and bad input in a batch, with every size of a poll.
func TestInputIsSetAsideInThePollThatMovesPastIt(t *testing.T) {
	const size = 6
	for mix := range size << size {
		var b Batch[int]
		for i := range size {
			if mix>>i&1 == 0 {
				b.Append(i, 0, int64(i+1))
			} else {
				b.SetAside(connector.BadRecord{Data: []byte{byte(i)}, Err: errors.New("bad")})
			}
		}
		b.Split, b.End = "s", size
		var seen []int
		ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) {
			v.BadRecords = &jobcontext.BadRecords{SetAside: func(_ context.Context, r jobcontext.BadRecord) error {
				seen = append(seen, int(r.Data[0]))
				return nil
			}}
		})
		hooks, s := New[int, split](engine{ctx: ctx}, newScript()).core.hooks, split{id: "s"}
		for done := false; !done; {
			out := connector.NewOutput[int](1 + mix>>size)
			var err error
			if done, err = hooks.emit(erased.Convert[anyBatch](&b), &s, erased.Convert[anyOutput](out)); err != nil {
				t.Fatal(err)
			}
			seen = append(seen, out.Vals...)
			slices.Sort(seen)
			if !slices.Equal(seen, []int{0, 1, 2, 3, 4, 5}[:s.at]) {
				t.Fatalf("mix %b: at position %d the reader has passed on %v", mix, s.at, seen)
			}
			for i, v := range out.Vals {
				if got := out.Position(i); got != fmt.Sprint("the position before ", v+1) {
					t.Fatalf("mix %b: record %d is at %s", mix, v, got)
				}
			}
		}
	}
}
