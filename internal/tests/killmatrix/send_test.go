//go:build unix && (long || killpoints)

package killmatrix

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const senders = 8

// buildWithSenders numbers the readings that goroutines of the victim send until its process ends. They send each
// reading once, and append the index of each confirmed reading to the file "confirmed".
func (v *victim) buildWithSenders(s *stream.Job) error {
	confirmed, err := os.OpenFile(filepath.Join(v.target, "confirmed"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	source := funcsource.New[reading]()
	for range senders {
		go func() {
			for {
				if index := rand.Int64(); source.Send(context.Background(), reading{Index: index, Key: index % keys}) == nil {
					fmt.Fprintln(confirmed, index)
				}
			}
		}()
	}
	byKey := stream.KeyBy(stream.From(s, "in", source), func(r reading) int64 { return r.Key })
	numbers := stream.Process(byKey, "count", func(r *state.Registry) *counter {
		return &counter{n: state.ValueIn[int64](r, "n"), fail: &v.fail}
	})
	stream.To(numbers, "numbered", filesink.New(filesink.Local(filepath.Join(v.target, "numbered")), filesink.JSONLines[numbered]()))
	return nil
}

// sendCampaign runs the job with senders. Only their requests cause checkpoints.
type sendCampaign struct {
	*testing.T
	dir    string
	random *rand.Rand
}

func (c sendCampaign) launch(point string) *process {
	c.Helper()
	args := []string{"-send", "-shared", "-interval", "1000h", "-target", c.dir,
		"-dir", filepath.Join(c.dir, "checkpoints"), "-parallelism", strconv.Itoa(1 + c.random.IntN(4))}
	if *onDisk {
		args = append(args, "-local", c.TempDir())
	}
	return launch(c.T, os.Args[0], filepath.Join(c.dir, "log"), point, args...)
}

func (c sendCampaign) running() *process {
	c.Helper()
	p := c.launch("")
	if !p.awaitCompleted(c.T, 1+c.random.IntN(5)) {
		c.Fatalf("the job has ended\n%s", p.tail())
	}
	return p
}

func (c sendCampaign) wantExit(p *process, code int) {
	c.Helper()
	if got := p.await(c.T, "exited").code(); got != code {
		c.Fatalf("the exit code is %d, want %d\n%s", got, code, p.tail())
	}
}

func (c sendCampaign) stop(p *process) {
	c.Helper()
	p.signal(suspendSignal)
	c.wantExit(p, exitStopped)
}

// check requires that each confirmed reading is in the output, that no reading is there twice, and that the state
// has counted exactly the readings of the output.
func (c sendCampaign) check() {
	c.Helper()
	seen := map[string]bool{}
	numbers := map[[2]int64]bool{}
	perKey := map[int64]int64{}
	output := readLines[numbered](fileOutput{campaign: &campaign{T: c.T}, dir: c.dir}, "numbered")
	for _, n := range output {
		seen[fmt.Sprint(n.Reading.Index)], numbers[[2]int64{n.Reading.Key, n.Number}] = true, true
		perKey[n.Reading.Key]++
	}
	if len(seen) != len(output) || len(numbers) != len(output) {
		c.Errorf("%d results have %d different readings and %d different numbers", len(output), len(seen), len(numbers))
	}
	for _, n := range output {
		if n.Number > perKey[n.Reading.Key] {
			c.Fatalf("%+v counts a reading that is not in the output", n)
		}
	}
	data, err := os.ReadFile(filepath.Join(c.dir, "confirmed"))
	confirmed := strings.Fields(string(data))
	if err != nil || len(confirmed) == 0 {
		c.Fatalf("no reading was confirmed; error: %v", err)
	}
	for _, index := range confirmed {
		if !seen[index] {
			c.Fatalf("the reading %s was confirmed, but does not count", index)
		}
	}
	all.records.Add(int64(len(confirmed)))
}

func TestEveryConfirmedSendCounts(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := sendCampaign{t, t.TempDir(), rand.New(rand.NewPCG(seed, 0))}
		for i := range *kills {
			p := c.running()
			if i%3 == 0 {
				p.signal(failSignal)
				p.await(t, "started")
			}
			p.live(t, time.Duration(c.random.Int64N(int64(50*time.Millisecond))), func(event) {})
			all.kills.Add(1)
		}
		var points []string
		if killpoint.On {
			points = []string{"snapshot.trigger", "snapshot.written", "snapshot.ack", "metadata.store", "metadata.stored", "metadata.reread",
				"complete.begin", "complete.notified", "commit.send", "commit.sent"}
		}
		for _, label := range points {
			c.wantExit(c.launch(label+",3"), -1)
			all.kills.Add(1)
			all.at(label)

			// A process that was overtaken must confirm nothing that its successor lacks.
			zombie := c.launch(label + ",3,stop")
			zombie.await(t, "paused")
			successor := c.running()
			zombie.signal(syscall.SIGCONT)
			c.wantExit(zombie, exitFenced)
			c.stop(successor)
			all.zombies.Add(1)
		}
		c.stop(c.running())
		c.check()
	})
}
