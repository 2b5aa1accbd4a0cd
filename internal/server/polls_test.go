package server

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitNextPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p polls
		wantWait := func(when string, want time.Duration) {
			t.Helper()
			begin := time.Now()
			p.awaitNext(t.Context())
			if got := time.Since(begin); got != want {
				t.Errorf("%s: waited %v, want %v", when, got, want)
			}
		}
		wantWait("without a client", 0)
		p.note()
		time.AfterFunc(time.Second, p.note)
		wantWait("with a client that polls", time.Second)
		wantWait("with a client that has just left", maxPollPause)
		wantWait("with a client that left earlier", 0)
	})
}
