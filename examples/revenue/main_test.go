package main

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func TestRevenueFollowsTheTopics(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	broker := kafkatest.Start(t)
	broker.CreateTopic("customers", 2)
	broker.CreateTopic("orders", 3)
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()))
	must(err)
	defer client.Close()
	produce := func(topic string, id int, op, after string) {
		r := &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, `{"id":%d}`, id), Value: fmt.Appendf(nil, `{"before":null,"after":%s,"op":%q}`, after, op)}
		must(client.ProduceSync(ctx, r).FirstErr())
	}
	view := table.NewView[string, revenue]()
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	// await waits for an answer. Until then, it accepts only answers that begin with meanwhile.
	await := func(path, meanwhile, want string) {
		t.Helper()
		for {
			w := httptest.NewRecorder()
			handler(view).ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/revenue"+path, nil))
			got := fmt.Sprint(w.Code, " ", w.Body)
			if strings.HasPrefix(got, want) {
				return
			}
			if !strings.HasPrefix(got, meanwhile) || ctx.Err() != nil {
				t.Fatalf("%s: got %s, want %s", path, got, want)
			}
			<-poll.C
		}
	}
	dir := t.TempDir()
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	start := func(parallelism int) *runner.Handle {
		h, err := runner.Start(ctx, "revenue", func(j *stream.Job) { build(j, "", view) }, runner.WithParallelism(parallelism), runner.WithLogger(logger),
			runner.WithOption("kafka.bootstrap.servers", broker.Addr()), runner.WithOption("execution.checkpointing.dir", dir))
		must(err)
		return h
	}

	produce("customers", 0, "r", `{"id":0,"region":"north"}`)
	produce("orders", 1, "r", `{"id":1,"customer_id":0,"cents":500}`)
	produce("orders", 2, "c", `{"id":2,"customer_id":0,"cents":250}`)
	produce("orders", 3, "c", `{"id":3,"customer_id":null,"cents":900}`)
	await("/north", "503", "503")
	job := start(2)
	await("/north", "503", `200 {"orders":2,"cents":750,"largest":500}`)
	server := httptest.NewServer(handler(view))
	defer server.Close()
	events, err := http.Get(server.URL + "/changes")
	must(err)
	defer events.Body.Close()
	lines := bufio.NewReader(events.Body)
	wantEvent := func(data string) {
		t.Helper()
		line, _ := lines.ReadString('\n')
		if end, err := lines.ReadString('\n'); line+end != "data: "+data+"\n\n" {
			t.Fatalf("got the event %q, %v; want %s", line+end, err, data)
		}
	}
	wantEvent(`{"reset":true,"rows":{"north":{"orders":2,"cents":750,"largest":500}}}`)
	produce("orders", 1, "d", "null")
	await("/north?sync=1", "none", `200 {"orders":1,"cents":250,"largest":250}`)
	wantEvent(`{"reset":false,"rows":{"north":{"orders":1,"cents":250,"largest":250}}}`)
	produce("customers", 0, "u", `{"id":0,"region":"west"}`)
	wantEvent(`{"reset":false,"rows":{"north":null,"west":{"orders":1,"cents":250,"largest":250}}}`)
	produce("customers", 1, "c", `{"id":1,"region":"east"}`)
	produce("orders", 4, "c", `{"id":4,"customer_id":1,"cents":5}`)
	await("?sync=1", "none", `200 [{"region":"east","orders":1,"cents":5,"largest":5},{"region":"west","orders":1,"cents":250,"largest":250}]`)
	must(job.Stop(ctx))

	job = start(3)
	await("/west", "503", `200 {"orders":1,"cents":250,"largest":250}`)
	produce("customers", 0, "u", `{"id":0,"region":"south"}`)
	await("/south", "404", `200 {"orders":1,"cents":250,"largest":250}`)
	await("/west", "none", "404")
	must(job.Stop(ctx))
}
