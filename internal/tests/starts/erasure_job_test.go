//go:build long

package starts

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const (
	eraseWithin = 4 * time.Minute
	interval    = 10 * time.Second
	lifetime    = 20 * time.Second
)

// profileChange is a record. Without a Value, it removes.
type profileChange struct{ Key, State, Entry, Value string }

func (c profileChange) key() string { return c.Key }

type profile struct {
	value, aging, unswept state.Value[string]
	entries, agingEntries state.Map[string, string]
	agingList             state.List[string]
}

func newProfile(r *state.Registry) *profile {
	return &profile{
		value:        state.ValueIn[string](r, "value"),
		aging:        state.ValueIn[string](r, "aging", state.TTL(lifetime)),
		unswept:      state.ValueIn[string](r, "unswept", state.TTL(lifetime, state.DisableCleanupInBackground)),
		entries:      state.MapIn[string, string](r, "entries"),
		agingEntries: state.MapIn[string, string](r, "aging entries", state.TTL(lifetime)),
		agingList:    state.ListIn[string](r, "aging list", state.TTL(lifetime)),
	}
}

func (p *profile) Process(_ *stream.Ctx[string, string], c profileChange) error {
	switch c.State {
	case "aging":
		return errors.Join(p.aging.Set(c.Value), p.unswept.Set(c.Value), p.agingList.Add(c.Value), p.agingEntries.Put(c.Entry, c.Value))
	case "entries":
		if c.Value == "" {
			return p.entries.Remove(c.Entry)
		}
		return p.entries.Put(c.Entry, c.Value)
	}
	if c.Value == "" {
		return p.value.Clear()
	}
	return p.value.Set(c.Value)
}

// secret returns a text that shares no sequence with others, so that compression leaves it readable.
func secret(seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 1))
	text := make([]byte, 32)
	for i := range text {
		text[i] = byte('A' + r.IntN(26))
	}
	return string(text)
}

// filler returns 192 hexadecimal digits.
func filler(i int) string {
	r := rand.New(rand.NewPCG(uint64(i), 2))
	var text strings.Builder
	for range 12 {
		fmt.Fprintf(&text, "%016x", r.Uint64())
	}
	return text.String()
}

// secrets has the values that the tests remove, by the way in which they do.
var secrets = map[string]string{
	"cleared": secret(1), "overwritten": secret(2), "removed from a map": secret(3), "removed from a large map": secret(4),
	"expired": secret(5), "expired in a large collection": secret(6),
}

// erasureSetting is a way to store state.
type erasureSetting struct {
	options     []string
	parallelism int
	keys        int
}

var erasureSettings = map[string]erasureSetting{
	"heap":          {[]string{"execution.checkpointing.incremental=true"}, 1, 20_000},
	"lsm in memory": {[]string{"state.backend.type=lsm"}, 1, 2000},
	"lsm on disk":   {[]string{"state.backend.type=lsm", "state.backend.lsm.memory=2mb"}, 1, 20_000},
	"lsm parked":    {[]string{"state.backend.type=lsm", "state.backend.lsm.memory=2mb"}, 6, 20_000},
}

type erasingJob struct {
	t *testing.T
	erasureSetting
	// dir has the directories checkpoints, copy and lsm.
	dir    string
	source *funcsource.Source[[]profileChange]
	*runner.Handle
}

// simulateErasure runs a test on a simulated clock, with a started job that has stored the secrets.
func simulateErasure(t *testing.T, s erasureSetting, test func(*erasingJob)) {
	synctest.Test(t, func(t *testing.T) {
		j := &erasingJob{t: t, erasureSetting: s, dir: t.TempDir()}
		j.start()
		defer func() {
			j.Cancel()
			<-j.Done()
		}()
		j.load()
		test(j)
	})
}

func (j *erasingJob) start() {
	opts := []runner.Option{
		runner.WithParallelism(j.parallelism), runner.WithLogger(slog.New(slog.DiscardHandler)),
		runner.WithOption("restart-strategy.type", "none"),
		runner.WithOption("state.erase-within", eraseWithin.String()),
		runner.WithOption("execution.checkpointing.interval", interval.String()),
		runner.WithOption("execution.checkpointing.dir", filepath.Join(j.dir, "checkpoints")),
		runner.WithOption("execution.checkpointing.local-copy-dir", filepath.Join(j.dir, "copy")),
	}
	if slices.Contains(j.options, "state.backend.type=lsm") {
		opts = append(opts, runner.WithOption("state.backend.lsm.dir", filepath.Join(j.dir, "lsm")))
	}
	for _, o := range j.options {
		key, value, _ := strings.Cut(o, "=")
		opts = append(opts, runner.WithOption(key, value))
	}
	j.source = funcsource.New[[]profileChange]()
	var err error
	j.Handle, err = runner.Start(j.t.Context(), "profiles", func(job *stream.Job) {
		changes := stream.FlatMap(stream.From(job, "changes", j.source), func(all []profileChange, emit func(profileChange)) {
			for _, c := range all {
				emit(c)
			}
		})
		stream.To(stream.Process(stream.KeyBy(changes, profileChange.key), "profile", newProfile), "out", collect.New[string]())
	}, opts...)
	expect.NoError(j.t, err)
	expect.NoError(j.t, j.WaitRunning(j.t.Context()))
}

func (j *erasingJob) stop() { expect.NoError(j.t, j.Stop(j.t.Context())) }

// send returns when a checkpoint has the changes.
func (j *erasingJob) send(changes ...profileChange) {
	expect.NoError(j.t, j.source.Send(j.t.Context(), changes))
}

func passTime(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// load stores the secrets, and then so many other keys that a small cache evicts them.
func (j *erasingJob) load() {
	changes := []profileChange{
		{Key: "ann", Value: secrets["cleared"]}, {Key: "bob", Value: secrets["overwritten"]},
		{"cat", "entries", "email", secrets["removed from a map"]}, {"cat", "entries", "plan", "free"},
		{"dan", "entries", "email", secrets["removed from a large map"]},
		{"eve", "aging", "email", secrets["expired"]}, {"fay", "aging", "email", secrets["expired in a large collection"]},
	}
	for i := range 4000 {
		changes = append(changes, profileChange{"dan", "entries", fmt.Sprint(i), "x"}, profileChange{"fay", "aging", fmt.Sprint(i), "x"})
	}
	for i := range j.keys {
		changes = append(changes, profileChange{Key: fmt.Sprint(i), Value: filler(i)})
	}
	j.send(changes...)
	if found := j.find("checkpoints"); len(found) != len(secrets) {
		j.t.Fatalf("the search finds only %v", found)
	}
}

// remove removes the secrets that do not expire, and waits until the others have expired.
func (j *erasingJob) remove() {
	j.send(profileChange{Key: "ann"}, profileChange{Key: "bob", Value: "new"}, profileChange{"cat", "entries", "email", ""}, profileChange{"dan", "entries", "email", ""})
	passTime(lifetime)
}

// unmasked returns the XOR of all bytes that are eight apart, which is the same with any localdisk.Mask.
func unmasked(data []byte) []byte {
	out := make([]byte, max(len(data)-8, 0))
	for i := range out {
		out[i] = data[i] ^ data[i+8]
	}
	return out
}

// eachFile calls fn for the files below a directory of the job, once the job waits.
func (j *erasingJob) eachFile(dir string, fn func(path string)) {
	synctest.Wait()
	expect.NoError(j.t, filepath.WalkDir(filepath.Join(j.dir, dir), func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			fn(path)
		}
		return err
	}))
}

// find returns the files below a directory of the job that hold each secret.
func (j *erasingJob) find(dir string) map[string][]string {
	found := map[string][]string{}
	j.eachFile(dir, func(path string) {
		data, err := os.ReadFile(path)
		expect.NoError(j.t, err)
		data = unmasked(data)
		for name, secret := range secrets {
			if bytes.Contains(data, unmasked([]byte(secret))) {
				found[name] = append(found[name], strings.TrimPrefix(path, j.dir))
			}
		}
	})
	return found
}

func (j *erasingJob) requireErased(dir string) {
	j.t.Helper()
	for name, files := range j.find(dir) {
		j.t.Errorf("the value that was %s is still in %v", name, files)
	}
}

// requireIntact restarts the job, and checks the state that was not removed.
func (j *erasingJob) requireIntact() {
	j.t.Helper()
	j.stop()
	j.start()
	passTime(interval) // Reads wait for the backlog.
	want := map[string]string{"ann": "", "bob": "new"}
	for i := 0; i < j.keys; i += 97 {
		want[fmt.Sprint(i)] = filler(i)
	}
	for key, value := range want {
		got, _, err := runner.Value[string](j.t.Context(), j.Handle, "profile", "value", key)
		if err != nil || got != value {
			j.t.Fatalf("key %s has %q, want %q; error: %v", key, got, value, err)
		}
	}
	for key, n := range map[string]int{"cat": 1, "dan": 4000} {
		got, _, err := runner.Value[map[string]string](j.t.Context(), j.Handle, "profile", "entries", key)
		if err != nil || len(got) != n {
			j.t.Fatalf("key %s has %d entries, want %d; error: %v", key, len(got), n, err)
		}
	}
}
