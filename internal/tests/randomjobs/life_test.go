//go:build long

package randomjobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// host runs a job. Its methods end the test if they fail.
type host interface {
	// start returns once the job runs. It resumes from the savepoint of the last stop, or else from the newest checkpoint.
	start(settings)
	// runScheduled starts the job, and stops it once it has read its backlog. If imitatesRuns is true, the job is a
	// continuous one, to which the rules of scheduled runs do not apply.
	runScheduled(settings)
	imitatesRuns() bool
	// checkpoint takes a checkpoint, unless a planned failure prevents it.
	checkpoint()
	stop(withSavepoint bool)
	// kill ends the job without a snapshot.
	kill()
	drain()
	// wait waits until the job has finished.
	wait()
	// rest waits until the job has read its input. If the host also knows that nothing is in flight, it returns the
	// watermark of each operator.
	rest() map[string]int64
}

// stepKind is an event in the life of a job. The job runs before and after it.
type stepKind struct {
	name   string
	weight int
	// starts is true if the step starts the job, with the settings that it receives.
	starts bool
	// uneven is true if the step lets some splits run ahead of others, which can excuse late records.
	uneven bool
	// scheduled is true if the step reads all bounded sources to their end.
	scheduled bool
	run       func(*life, settings)
}

type step struct {
	stepKind
	settings settings
}

var stepKinds = []stepKind{
	{name: "round", weight: 2, run: (*life).round},
	{name: "round with a checkpoint", weight: 1, run: (*life).roundWithCheckpoint},
	{name: "round with a slow call", weight: 1, run: (*life).roundWithSlowCall},
	{name: "round of some splits", weight: 4, uneven: true, run: (*life).roundOfSome},
	{name: "round without waking up first", weight: 2, uneven: true, run: (*life).abruptRound},
	{name: "quiet", weight: 4, run: (*life).quiet},
	{name: "switch or end of a source", weight: 2, run: (*life).sealOne},
	{name: "failure", weight: 2, run: (*life).fail},
	{name: "kill", weight: 1, starts: true, run: (*life).killAndStart},
	{name: "stop", weight: 1, starts: true, run: func(l *life, s settings) { l.stopAndStart(s, false) }},
	{name: "savepoint", weight: 1, starts: true, run: func(l *life, s settings) { l.stopAndStart(s, true) }},
	{name: "downtime", weight: 1, starts: true, run: (*life).downtime},
	{name: "scheduled runs", weight: 1, starts: true, scheduled: true, run: (*life).scheduledRuns},
}

// life leads a job through the steps of its plan.
type life struct {
	*job
	t      *testing.T
	host   host
	random *rand.Rand
	// phase names the current step for errors.
	phase string
	// delays have begun since the last rest.
	delays []*delay
}

func live(t *testing.T, j *job, h host) {
	l := &life{job: j, t: t, host: h, random: rand.New(rand.NewPCG(j.seed, 3)), phase: "the start"}
	defer func() {
		if t.Failed() || *showLog {
			reached := mapped(j.input.splits, func(s *split) int64 { return s.reached })
			t.Logf("in %s, with the splits at %v, of %v", l.phase, reached, j.plan)
		}
	}()
	l.disturbStart()
	for _, i := range j.pausedSources() {
		j.input.sources[i].notePaused(j.load.opening.end())
	}
	h.start(j.first)
	l.rest()
	for i, s := range j.steps {
		l.phase = fmt.Sprint("step ", i+1)
		s.run(l, s.settings)
		l.rest()
	}
	l.phase = "the end"
	l.end()
	j.input.noteOvertaking()
	expect.NoError(t, j.checkLate())
	expect.NoError(t, j.checkResults())
}

// rest waits until the job is at rest, and checks the rules of event time.
func (l *life) rest() {
	l.awaitDelays()
	watermarks := l.host.rest()
	l.input.noteRead()
	if *showLog {
		l.t.Logf("at rest in %s, after the round %d: %v", l.phase, l.input.clock, watermarks)
	}
	expect.NoError(l.t, l.checkLate())
	if watermarks != nil {
		l.input.noteCaughtUp()
		expect.NoError(l.t, l.checkWatermarks(watermarks))
	}
}

// wake ends the idleness of all splits before any of them moves on. A job with one split needs no such care.
func (l *life) wake() {
	sleepy := func(s *split) bool { return s.source.has("Idle") && time.Since(s.written) > l.input.timeout/2 }
	open := l.input.open()
	if len(open) == 1 || !slices.ContainsFunc(open, sleepy) {
		return
	}
	for _, s := range open {
		l.input.fill(s, s.reached)
	}
	l.rest()
}

// moment lets the job do none, some or all of its work.
func (l *life) moment() { <-time.After(pick(l.random, 0, ms, 5*ms, 25*ms, discoveryInterval)) }

func (l *life) round(s settings) {
	l.wake()
	l.abruptRound(s)
}

func (l *life) abruptRound(settings) { l.input.round(l.input.open()) }

func (l *life) roundOfSome(settings) { l.input.round(l.input.some()) }

func (l *life) roundWithCheckpoint(s settings) {
	l.round(s)
	l.moment()
	l.host.checkpoint()
}

func (l *life) roundWithSlowCall(s settings) {
	l.wake()
	l.slowCall()
	l.abruptRound(s)
}

// sometimesRound makes half of the restores follow work in flight, and the others a job at rest or idle.
func (l *life) sometimesRound(s settings) {
	if oneIn(l.random, 2) {
		l.round(s)
		l.moment()
	}
}

func (l *life) quiet(settings) {
	<-time.After(l.input.timeout * 11 / 10)
	l.input.noteAsleep(true)
}

func (l *life) sealOne(s settings) {
	l.wake()
	candidates := filtered(l.input.sources, func(s *source) bool {
		return s.canSeal() && (s != l.input.sources[0] || len(s.stores) > 1)
	})
	if len(candidates) > 0 {
		l.input.seal(pick(l.random, candidates...))
	}
	if oneIn(l.random, 2) {
		l.abruptRound(s)
	}
	l.moment()
	l.host.checkpoint()
}

// fail makes one of the next records fail, in any node.
func (l *life) fail(s settings) {
	l.wake()
	l.failAt.Store(l.stamped.Load() + 1 + l.random.Int64N(10*int64(len(l.nodes))))
	l.abruptRound(s)
	l.moment()
	l.host.checkpoint()
	l.abruptRound(s)
	l.rest()
	l.failAt.Store(0)
}

func (l *life) killAndStart(s settings) {
	l.sometimesRound(s)
	if oneIn(l.random, 2) {
		l.host.checkpoint()
	}
	l.host.kill()
	l.input.noteEnd(true)
	l.startAgain(s)
}

func (l *life) stop(withSavepoint bool) {
	l.host.stop(withSavepoint)
	l.input.noteEnd(false)
}

func (l *life) stopAndStart(s settings, withSavepoint bool) {
	l.sometimesRound(s)
	l.stop(withSavepoint)
	l.startAgain(s)
}

// startAgain starts the job with a backlog of up to two rounds.
func (l *life) startAgain(s settings) {
	for range pick(l.random, 0, 0, 1, 2) {
		l.abruptRound(s)
	}
	l.disturbStart()
	l.input.noteStart()
	l.host.start(s)
}

// downtime stops the job for longer than all timeouts, and may write a part of the backlog before that time.
func (l *life) downtime(s settings) {
	l.stop(false)
	if oneIn(l.random, 2) {
		l.abruptRound(s)
	}
	<-time.After(2 * l.input.timeout)
	l.startAgain(s)
}

// scheduledRuns has two rounds. Some splits may get their part of the first round one run later than the others, and
// each run may be followed by one without input.
func (l *life) scheduledRuns(s settings) {
	l.wake()
	l.stop(false)
	l.input.sealAll()
	first := pick(l.random, l.input.open(), l.input.some(), l.input.allButOne())
	for _, splits := range [][]*split{first, l.input.open()} {
		l.input.round(splits)
		for range pick(l.random, 1, 2) {
			l.scheduledRun(s)
			<-time.After(pick(l.random, 0, l.input.timeout))
		}
	}
	l.startAgain(s)
}

func (l *life) scheduledRun(s settings) {
	l.disturbStart()
	if l.host.imitatesRuns() {
		l.input.noteStart()
	} else {
		l.input.noteScheduledRun()
	}
	l.host.runScheduled(s)
	l.awaitDelays()
	l.input.noteRead()
	l.input.noteEnd(false)
	expect.NoError(l.t, l.checkLate())
}

// end lets the job read all its input, and then drains it or lets it finish.
func (l *life) end() {
	l.round(settings{})
	if !l.finite {
		l.input.sealAll()
	}
	l.rest()
	if l.last != nil {
		l.stop(false)
		l.input.noteStart()
		l.host.start(*l.last)
	}
	if l.finite {
		l.input.sealAll()
		l.host.wait()
	} else {
		l.host.drain()
	}
}
