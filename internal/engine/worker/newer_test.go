package worker

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestUnreadableKeyedStateOfANewerRelease(t *testing.T) {
	r := &Restored{meta: snapshot.NewIndex(&snapshot.Metadata{Release: snapshot.Release + 1})}
	for cause, fatal := range map[error]bool{snapshot.ErrMalformed: true, errors.New("a value cannot be converted"): false} {
		err := r.explain(cause)
		expect.Newer(t, err, cause.Error())
		if recovery.Fatal(err) != fatal {
			t.Errorf("%v: fatal is %t, want %t", err, !fatal, fatal)
		}
	}
}
