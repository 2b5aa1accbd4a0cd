// Command job adds 1 to the count of a single key forever, and prints each count. The tests build it with and without
// the tag weir_nolsm.
package main

import (
	"context"
	"log"
	"os"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
)

func build(job *stream.Job) {
	job.StateBackend(stream.StateBackend(os.Getenv("BACKEND_IN_CODE")))
	ones := stream.From(job, "ones", datagen.Source(-1, func(int64) int64 { return 1 }, datagen.Rate(100)))
	keyed := stream.KeyBy(ones, func(n int64) int64 { return n })
	sums := stream.Reduce(keyed, "sum"+os.Getenv("ID_SUFFIX"), func(a, b int64) int64 { return a + b })
	stream.Print(sums, "sums")
}

// convert copies a snapshot into a canonical savepoint.
func convert(from, to string) error {
	s, err := savepoint.Open(context.Background(), from)
	if err != nil {
		return err
	}
	return savepoint.From(s).Write(context.Background(), to)
}

func main() {
	if len(os.Args) != 4 || os.Args[1] != "convert" {
		runner.Main("job", build)
	} else if err := convert(os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
}
