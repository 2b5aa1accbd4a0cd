package coord

import "testing"

func TestCommitPace(t *testing.T) {
	// Each call has committed some checkpoints and returned at a time. The first began at 0.
	type call struct {
		checkpoints int
		at          int64
	}
	for name, c := range map[string]struct {
		calls []call
		want  int64
	}{
		"no commit has returned":     {nil, 0},
		"slow":                       {[]call{{1, 3000}}, 3000},
		"several at once":            {[]call{{1, 3000}, {3, 12_000}}, 3000},
		"fast again":                 {[]call{{1, 10_000}, {10, 10_100}}, 10},
		"near the timeout":           {[]call{{1, 200_000}}, 0},
		"a small one between those":  {[]call{{1, 200_000}, {1, 230_000}}, 0},
		"slow, long after an outage": {[]call{{1, 200_000}, {200, 800_000}}, 3000},
	} {
		var p commitPace
		for _, call := range c.calls {
			p.committed(call.checkpoints, call.at, 600_000)
		}
		if got := p.end(1) - p.end(0); got != c.want {
			t.Errorf("%s: a commit is expected to take %d ms, want %d", name, got, c.want)
		}
	}
}
