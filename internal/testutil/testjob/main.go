//go:build long

// Testjob is the job that the browser tests of the dashboard look at. It runs a broker, a producer
// and a job in one process. The environment variable SCENARIO selects what is wrong with the job:
//
//	healthy           nothing
//	slow-operator     the operator enrich is too slow for its input
//	slow-sink         the job has 15 operators, and the sink archive has half the speed of its input
//	hot-key           the operator enrich is too slow for one key
//	silent-partition  partition 2 receives only one record
//	failing           the operator enrich fails on every record
//	tables            the job has tables too, and the first part of the join visits fails on some rows
//	keys              the job also serves tables with three types of keys
//	late              some clicks are a minute late
//	many-stages       the job has 32 stages, in a long chain and in many branches
//	chain             the job is one chain of 12 operators
//	hundred           the job has 100 operators, most of them in six long branches
//	busy              nothing, and the operator enrich uses some CPU time
//
// The broker stops when standard input is closed. The arguments are those of every job.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/runner"
)

const (
	partitions = 4
	// The producer sends clicksPerTick clicks every tick, which is 200 a second.
	tick          = 100 * time.Millisecond
	clicksPerTick = 20
)

func main() {
	scenario := os.Getenv("SCENARIO")
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, "clicks", "views", "errors"))
	exitOn(err)
	servers := broker.ListenAddrs()
	client, err := kgo.NewClient(kgo.SeedBrokers(servers...), kgo.DefaultProduceTopic("clicks"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	exitOn(err)
	// Both goroutines end with the process, which runner.Main exits.
	ctx, stop := context.WithCancel(context.Background())
	go func() { exitOn(produce(ctx, client, scenario)) }()
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		exitOn(err)
		stop()
		broker.Close()
	}()
	runner.Main("page-views", job{scenario, servers}.build)
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "testjob:", err)
		os.Exit(1)
	}
}

// produce sends clicks until ctx ends.
func produce(ctx context.Context, client *kgo.Client, scenario string) error {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for n := 0; ; {
		<-ticker.C
		var records []*kgo.Record
		for range clicksPerTick {
			n++
			c := click{User: "user-" + strconv.Itoa(n%997), Page: "/page/" + strconv.Itoa(n%31), Time: time.Now().UnixMilli(), Status: 200, Query: markup}
			if n%50 == 0 {
				c.Status = 500
			}
			if scenario == "hot-key" && n%10 != 0 {
				c.User = "crawler"
			}
			if scenario == "late" && n%25 == 0 {
				c.Time -= time.Minute.Milliseconds()
			}
			partition := int32(n % partitions)
			if scenario == "silent-partition" && partition == 2 && n > partitions {
				partition = 1
			}
			value, err := json.Marshal(c)
			if err != nil {
				return err
			}
			records = append(records, &kgo.Record{Partition: partition, Value: value})
		}
		err := client.ProduceSync(ctx, records...).FirstErr()
		select {
		case <-ctx.Done():
			return nil
		default:
		}
		if err != nil {
			return fmt.Errorf("producing clicks: %w", err)
		}
	}
}
