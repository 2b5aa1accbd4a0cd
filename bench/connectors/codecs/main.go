// Command codecs measures the CPU time to encode and to decode a record, including the garbage collector's share.
// It compares codec.JSON with sonic and goccy/go-json, and with the codecs of the schema registry.
//
// The contenders take turns in short rounds. The last column is the median, over the rounds, of a contender's
// time divided by the time of the first contender of its group.
package main

import (
	"flag"
	"fmt"
	"log"
	"regexp"
	"runtime"
	"slices"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/bench/internal/events"
	"github.com/weirstream/weir/bench/internal/process"
)

const (
	// records is the number of different records, which is too many for the branch predictor to learn.
	records = 4096
	// batchSize is the number of records that are encoded into one buffer or decoded into one slice.
	batchSize = 256
)

func main() {
	rounds := flag.Int("rounds", 15, "rounds")
	passes := flag.Int("passes", 25, fmt.Sprintf("passes over the %d records in each round", records))
	only := flag.String("run", "", "a regular expression that selects lines, such as 'event decode'")
	profile := flag.String("cpuprofile", "", "file for a CPU profile")
	flag.Parse()
	selected, err := regexp.Compile(*only)
	must(err)
	if *rounds < 1 || *passes < 1 {
		log.Fatal("-rounds and -passes must be at least 1")
	}

	// The collector would spend the time of an idle core, and would run far more often than in a job with state.
	runtime.GOMAXPROCS(1)
	defer runtime.KeepAlive(make([]byte, 32<<20))

	server := srfake.New()
	defer server.Close()
	all := slices.Collect(events.Generate(records))
	groups := slices.Concat(jsonGroups("event", all, marshalAll(all)), flatGroups(), registryGroups(server.URL(), all))

	stop, err := process.Profile(*profile)
	must(err)
	defer stop()
	for _, g := range groups {
		g.contenders = slices.DeleteFunc(g.contenders, func(c contender) bool { return !selected.MatchString(g.name + " " + c.name) })
		g.compare(*rounds, *passes)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
