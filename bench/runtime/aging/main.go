package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
)

const allShapes = "eventdedupe,tumbling,sliding,sessions,join,temporal,pattern,tables"

// never is a step that no run reaches.
const never = math.MaxInt32

// settings holds the flags.
type settings struct {
	shapes                     []string
	ages                       []int64
	input                      string
	over, per, life, size      int64
	peak, failEvery, keys      int64
	operators, cleanup, port   int
	parallelism                int
	pace, scan                 time.Duration
	drift, standby, isSlow     bool
	backend, memory, options   string
	profile, cpuProfile, child string
	// brokerAddress is that of the imitated Kafka, once it runs.
	brokerAddress string
}

func parseFlags(args []string) (s settings, _ error) {
	f := flag.NewFlagSet("aging", flag.ExitOnError)
	shapes := f.String("shapes", "all", "operators and sinks, side by side; the program's documentation lists them")
	ages := f.String("ages", "100,1000", "the steps after which a line is printed")
	f.BoolVar(&s.isSlow, "slow", false, "print one line for a slow job after a backlog; changes the defaults to "+slowFlags)
	f.IntVar(&s.parallelism, "p", 2, "parallelism")
	f.StringVar(&s.input, "input", "records", "records, files or topics")
	f.Int64Var(&s.over, "over", 40, "steps that a line averages")
	f.Int64Var(&s.per, "per", 100, "records per step")
	f.Int64Var(&s.life, "life", 20, "steps for which state, an input file or a topic lives")
	f.DurationVar(&s.pace, "pace", 0, "least duration of a step; a time to live is -life times this")
	f.Int64Var(&s.size, "size", 216, "bytes of a record's note")
	f.BoolVar(&s.drift, "drift", false, "the note grows from nothing to twice -size in each 100 steps")
	f.Int64Var(&s.peak, "peak", never, "from this step on, -life steps have 20 times the records")
	f.Int64Var(&s.failEvery, "fail", never, "steps between two errors of the source")
	f.Int64Var(&s.keys, "keys", 0, "load this many keys first, and then change them at random")
	f.IntVar(&s.operators, "operators", 1, "keyed operators in a row in the shape values")
	f.IntVar(&s.cleanup, "cleanup", 4, "state.CleanupIncremental of the shape ttl; 4 is Weir's default")
	f.DurationVar(&s.scan, "scan", 100*time.Millisecond, "time between two searches for files or topics")
	f.StringVar(&s.backend, "backend", "lsm", "heap or lsm")
	f.StringVar(&s.memory, "memory", "819mb", "memory of the lsm backend; the default is that of deploy/kubernetes")
	f.BoolVar(&s.standby, "standby", false, "run a warm standby in a second process, and print the monthly bill")
	f.StringVar(&s.options, "options", "", "further options, as key=value,key=value")
	f.IntVar(&s.port, "port", 0, "port of the imitated Kafka broker")
	f.StringVar(&s.profile, "heapprofile", "", "write a heap profile to this name, followed by each age")
	f.StringVar(&s.cpuProfile, "cpuprofile", "", "file for a CPU profile of the leader")
	f.StringVar(&s.child, "child", "", "internal: the directory of the run")
	f.StringVar(&s.brokerAddress, "broker", "", "internal: the address of the imitated Kafka broker")
	_ = f.Parse(args) // An error ends the process.
	if s.isSlow {
		_ = f.Parse(append(strings.Fields(slowFlags), args...))
	}
	s.shapes = strings.Split(strings.Replace(*shapes, "all", allShapes, 1), ",")
	var last int64
	for text := range strings.SplitSeq(*ages, ",") {
		age, err := strconv.ParseInt(text, 10, 64)
		if err != nil || age < last+s.over {
			return s, fmt.Errorf("-ages has %q: each age must exceed the one before by at least -over, %d", text, s.over)
		}
		s.ages = append(s.ages, age)
		last = age
	}
	return s, s.validate()
}

func (s settings) validate() error {
	switch {
	case min(s.over, s.per, s.life, s.failEvery) < 1:
		return errors.New("-over, -per, -life and -fail must be at least 1")
	case !slices.Contains([]string{"records", "files", "topics"}, s.input):
		return fmt.Errorf("-input is %q: use records, files or topics", s.input)
	case s.input != "records" && (s.keys > 0 || s.failEvery != never):
		return errors.New("-keys and -fail need -input records")
	case s.standby && s.isSlow:
		return errors.New("-slow has no standby")
	case s.standby && s.pace <= 0:
		return errors.New("-standby needs -pace, which is its checkpoint interval, such as 10s")
	}
	return nil
}

func main() {
	if err := run(context.Background(), os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "aging:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	s, err := parseFlags(args)
	if err != nil {
		return err
	}
	if s.child != "" {
		return newMachine(s, s.child, "standby").standBy(ctx, out)
	}
	stopProfile, err := process.Profile(s.cpuProfile)
	if err != nil {
		return err
	}
	defer stopProfile()
	root, err := os.MkdirTemp("", "aging")
	if err != nil {
		return err
	}
	defer os.RemoveAll(root)
	return newMachine(s, root, "leader").lead(ctx, args, out)
}
