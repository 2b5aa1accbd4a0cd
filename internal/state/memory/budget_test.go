package memory

import "testing"

func TestBudgetGoesToTheSharesThatNeedIt(t *testing.T) {
	const mb = 1 << 20
	b := NewBudget(100*mb, 1000)
	first, second, idle := b.Share(), b.Share(), b.Share()
	recalls := map[*Share]int{}
	for _, s := range []*Share{first, second, idle} {
		s.OnRecall(func() { recalls[s]++ })
	}
	want := func(name string, s *Share, room int64, recalled int) {
		t.Helper()
		clear(recalls)
		b.Recall()
		if fits := max(room, 0); s.Room() != room || !s.Fits(fits) || s.Fits(fits+1) || recalls[s] != recalled {
			t.Fatalf("%s: room for %d bytes and %d recalls, want %d and %d", name, s.Room(), recalls[s], room, recalled)
		}
	}
	want("nothing is reserved for the others", first, 100*mb, 0)
	first.Add(100 * mb)
	want("all is taken", first, 0, 0)
	want("the guarantee of a second large share", second, 25*mb, 0)
	second.Add(25 * mb)
	want("within the guarantee", second, 0, 0)
	want("overdrawn", first, -25*mb, 1)
	first.Answered()
	want("unable to return memory", first, -25*mb, 0)
	first.Add(-20 * mb)
	want("able again", first, -5*mb, 1)
	first.Add(-5 * mb)
	want("balanced", first, 0, 0)
	b.Withhold(100 * mb)
	want("a small share always has room", idle, maxSmallShare, 0)
	idle.Describe(true, 0)
	want("a share with state on disk is not small", idle, minGuaranteed, 0)
	b.Withhold(-100 * mb)
	first.Close()
	second.Close()
	want("the others are closed", idle, 100*mb, 0)
}
