package hybrid_test

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/internal/jobcontext"
)

// tracking is a sequence whose reader passes a Tail to the job, after it has set *current to its name.
type tracking struct {
	*datagen.Sequence[int64]
	name    string
	current *string
}

func (s tracking) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, datagen.Split], error) {
	*s.current = s.name
	connector.TrackTail(ctx.Context(), struct{ connector.Tail }{})
	return s.Sequence.NewReader(ctx)
}

func TestOnlyTheLastSourceReportsTheEnd(t *testing.T) {
	var tracked []string
	current, identity := "hybrid", func(i int64) int64 { return i }
	ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) {
		v.Track = func(jobcontext.Tail) func() { tracked = append(tracked, current); return func() {} }
	})
	source := hybrid.Then(hybrid.New(tracking{datagen.Source(3, identity), "first", &current}), tracking{datagen.Source(-1, identity), "last", &current})
	run, err := connectortest.StartSource(source, 1, nil, &connectortest.Context{Ctx: ctx})
	if err != nil {
		t.Fatal(err)
	}
	defer run.Close()
	if err := run.Count(t.Context(), 4); err != nil {
		t.Fatal(err)
	}
	if want := []string{"hybrid", "last"}; !slices.Equal(tracked, want) {
		t.Errorf("the job has received the tails of %v, want %v", tracked, want)
	}
}
