// Command jetstream compares the rates of Weir's JetStream sink and source with those of a bare nats.go client:
//
//	go run ./connectors/jetstream -server "$(../scripts/nats/nats.sh install)"
//
// It starts the server itself. The bare client and Weir alternate in one process. Each writes a new stream,
// and both read the stream of the bare client.
//
// A stream is on disk, and gets 400,000 messages of 100 bytes. The bare client publishes asynchronously and reads with
// an ordered consumer, both with the library's defaults. Weir runs jobs with one subtask and a checkpoint every second,
// which are timed from their start to their last commit.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
)

// setup holds the parameters of a comparison.
type setup struct {
	server, profiles string
	messages         int64
	size, pairs      int
	// dir holds the server's files and the checkpoints.
	dir, url string
	serverID int
}

func main() {
	var s setup
	flag.StringVar(&s.server, "server", "nats-server", "the program of the NATS server")
	flag.Int64Var(&s.messages, "messages", 400_000, "messages in each stream")
	flag.IntVar(&s.size, "size", 100, "bytes of data in each message")
	flag.IntVar(&s.pairs, "pairs", 5, "number of times that each side writes and reads")
	flag.StringVar(&s.profiles, "profiles", "", "write a CPU profile of every step to this directory")
	flag.Parse()
	if err := s.compare(); err != nil {
		fmt.Fprintln(os.Stderr, "jetstream:", err)
		os.Exit(1)
	}
}

// step writes or reads the whole stream.
type step struct {
	name string
	run  func(*setup, context.Context) error
}

// sides holds the steps for each new stream.
var sides = [][]step{
	{{"bare sink", (*setup).writeBare}, {"bare source", (*setup).readBare}, {"Weir source", (*setup).readWeir}},
	{{"Weir sink", (*setup).writeWeir}},
}

// results holds the measurements of one step, by pair.
type results struct{ rates, cpu, serverCPU, peaks []float64 }

func (s *setup) compare() (err error) {
	if s.messages < 1 || s.size < 0 || s.pairs < 1 {
		return fmt.Errorf("-messages and -pairs must be positive, and -size must not be negative")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if s.dir, err = os.MkdirTemp("", "weir-jetstream"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	stopServer, err := s.startServer(ctx)
	if err != nil {
		return err
	}
	defer stopServer()
	all := map[string]results{}
	for pair := range s.pairs {
		slices.Reverse(sides)
		for _, steps := range sides {
			if err := s.newStream(ctx); err != nil {
				return err
			}
			slices.Reverse(steps[1:])
			for _, step := range steps {
				if all[step.name], err = s.measure(ctx, step, pair, all[step.name]); err != nil {
					return fmt.Errorf("%s: %w", step.name, err)
				}
			}
			if err := s.checkStream(ctx); err != nil {
				return err
			}
		}
	}
	for _, kind := range []string{"source", "sink"} {
		bare, weir := all["bare "+kind], all["Weir "+kind]
		var ratios []float64
		for i := range bare.rates {
			ratios = append(ratios, weir.rates[i]/bare.rates[i])
		}
		fmt.Printf("%s: ratio %.2f (%.2f to %.2f in %d pairs)\n  bare: %v\n  Weir: %v\n", kind, median(ratios), slices.Min(ratios), slices.Max(ratios), s.pairs, bare, weir)
	}
	return nil
}

func (s *setup) measure(ctx context.Context, step step, pair int, r results) (results, error) {
	debug.FreeOSMemory()
	process.ResetPeakMemory()
	if s.profiles != "" {
		stopProfile, err := process.Profile(filepath.Join(s.profiles, fmt.Sprintf("%s %d.prof", step.name, pair)))
		if err != nil {
			return r, err
		}
		defer stopProfile()
	}
	began := time.Now()
	cpu := process.CPUTime()
	serverCPU := s.serverCPUTime()
	err := step.run(s, ctx)
	r.rates = append(r.rates, float64(s.messages)/time.Since(began).Seconds())
	r.cpu = append(r.cpu, float64((process.CPUTime()-cpu).Microseconds())/float64(s.messages))
	r.serverCPU = append(r.serverCPU, float64((s.serverCPUTime()-serverCPU).Microseconds())/float64(s.messages))
	r.peaks = append(r.peaks, float64(process.PeakMemory())/(1<<20))
	return r, err
}

func (r results) String() string {
	return fmt.Sprintf("%.0f messages/s, CPU per message %.2f µs (server %.2f µs), peak memory %.0f MiB",
		median(r.rates), median(r.cpu), median(r.serverCPU), slices.Max(r.peaks))
}

// median returns the middle value, or the greater of the two middle values.
func median(of []float64) float64 { return slices.Sorted(slices.Values(of))[len(of)/2] }
