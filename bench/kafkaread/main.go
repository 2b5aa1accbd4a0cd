// Command kafkaread compares the cost per record of Weir's Kafka source with that of a bare
// franz-go consumer that has the same options and pools:
//
//	go run ./kafkaread -bootstrap-servers localhost:9092
//
// The two readers alternate on the same topic in one process. The cost is the CPU time of the
// process, including the client and garbage collection.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/weirstream/weir/bench/internal/process"
)

// setup holds the parameters of a comparison.
type setup struct {
	servers, compression string
	pairs                int
	profiles             string
}

func main() {
	var s setup
	flag.StringVar(&s.servers, "bootstrap-servers", "localhost:9092", "the broker's HOST:PORT")
	flag.StringVar(&s.compression, "compression", "none", "compression of the topics: none, lz4, snappy or zstd")
	flag.IntVar(&s.pairs, "pairs", 5, "number of times that each reader reads each topic")
	flag.StringVar(&s.profiles, "profiles", "", "write a CPU profile of every read to this directory; pprof can merge them")
	sizes := flag.String("sizes", "1000,100", "comma-separated value sizes in bytes; each size gets its own topic")
	volume := flag.Int64("bytes", 1_000_000_000, "bytes of values in each topic")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for _, text := range strings.Split(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size <= 0 {
			err = fmt.Errorf("invalid -sizes %s: want positive numbers", *sizes)
		} else {
			err = s.compare(ctx, size, *volume/int64(size))
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "kafkaread:", err)
			os.Exit(1)
		}
	}
}

// reader reads a topic of n records to its end and returns the number of records read.
type reader struct {
	name string
	read func(ctx context.Context, servers, topic string, n int64) (int64, error)
}

var readers = []reader{{"bare", readBare}, {"weir", readWeir}}

// compare lets the readers alternately read n records of the given size, and prints the medians.
func (s *setup) compare(ctx context.Context, size int, n int64) error {
	topic := fmt.Sprintf("kafkaread-%s-%d-%d", s.compression, size, n)
	if err := load(ctx, s.servers, topic, s.compression, size, n); err != nil {
		return err
	}
	costs := map[string][]float64{}
	var ratios []float64
	turn := slices.Clone(readers)
	for pair := range s.pairs + 1 {
		slices.Reverse(turn)
		for _, r := range turn {
			c, err := s.cost(ctx, r, topic, size, pair, n)
			if err != nil {
				return fmt.Errorf("%s: %w", r.name, err)
			}
			if pair > 0 { // the first pair is warm-up
				costs[r.name] = append(costs[r.name], c)
			}
		}
		if pair > 0 {
			ratios = append(ratios, costs["weir"][pair-1]/costs["bare"][pair-1])
		}
	}
	fmt.Printf("%d B: bare consumer %.3f µs, Weir %.3f µs CPU per record, ratio %.2f (%.2f to %.2f in %d pairs)\n",
		size, median(costs["bare"]), median(costs["weir"]), median(ratios), slices.Min(ratios), slices.Max(ratios), s.pairs)
	return nil
}

// cost returns the CPU time per record of one read, in microseconds.
func (s *setup) cost(ctx context.Context, r reader, topic string, size, pair int, n int64) (float64, error) {
	runtime.GC() // do not charge this reader for the previous reader's garbage
	if s.profiles != "" {
		stopProfile, err := process.Profile(filepath.Join(s.profiles, fmt.Sprintf("%s-%d-%d.prof", r.name, size, pair)))
		if err != nil {
			return 0, err
		}
		defer stopProfile()
	}
	before := process.CPUTime()
	got, err := r.read(ctx, s.servers, topic, n)
	used := process.CPUTime() - before
	if err == nil && got != n {
		err = fmt.Errorf("read %d records from %s, want %d", got, topic, n)
	}
	return float64(used.Nanoseconds()) / 1e3 / float64(n), err
}

// median returns the middle value, or the greater of the two middle values.
func median(of []float64) float64 {
	sorted := slices.Sorted(slices.Values(of))
	return sorted[len(sorted)/2]
}
