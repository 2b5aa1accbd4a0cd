//go:build long

package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/stream"
)

// word is a text that cannot be encoded or decoded if it is "bad", "panic" or "outage".
type word string

func (w word) check() error {
	switch w {
	case "bad":
		return errors.New("a bad word")
	case "panic":
		panic("a worse word")
	case "outage":
		return codec.ErrUnavailable
	}
	return nil
}

func (w *word) UnmarshalText(text []byte) error {
	*w = word(text)
	return w.check()
}

// wordCodec encodes strings as word does.
type wordCodec struct{ codec.Codec[string] }

func newWordCodec() codec.Codec[string] { return wordCodec{codec.String()} }

func (wordCodec) Append(dst []byte, s string) ([]byte, error) {
	return append(dst, s...), word(s).check()
}
func (wordCodec) Decode(src []byte) (string, error) { return string(src), word(src).check() }

// badJob runs jobs with one checkpoint directory. The connector under test has the id "c".
type badJob struct {
	*testing.T
	checkpoints, aside string
}

func newBadJob(t *testing.T) badJob { return badJob{t, t.TempDir(), t.TempDir()} }

// run takes settings such as "topic=dead". The setting "dir" stands for b.aside.
func (b badJob) run(build func(*stream.Job), settings ...string) error {
	opts := []Option{
		WithParallelism(1), WithLogger(slog.New(slog.DiscardHandler)), WithOption("restart-strategy.type", "none"),
		WithOption("execution.checkpointing.interval", "10 s"), WithOption("execution.checkpointing.dir", b.checkpoints),
	}
	for _, s := range settings {
		key, value, ok := strings.Cut(s, "=")
		if !ok {
			value = b.aside
		}
		opts = append(opts, WithOption("bad-records.c."+key, value))
	}
	return Run(b.Context(), "bad", build, opts...)
}

func (b badJob) fails(err error, parts ...string) {
	b.Helper()
	for _, part := range parts {
		if first, _, _ := strings.Cut(fmt.Sprint(err), "\n"); !strings.Contains(first, part) {
			b.Errorf("the first line of the error lacks %q: %v", part, err)
		}
	}
}

// setsAside compares the content and the position of each record, in sorted order.
func (b badJob) setsAside(err error, want ...string) {
	b.Helper()
	var got []string
	for _, text := range b.lines(b.aside) {
		var line struct{ Record, Data, Position string }
		err = errors.Join(err, json.Unmarshal([]byte(text), &line))
		got = append(got, strings.Join(strings.Fields(line.Record+line.Data+" "+line.Position), " "))
	}
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		b.Errorf("set aside %q, want %q; error: %v", got, want, err)
	}
}

func (b badJob) lines(dir string) (lines []string) {
	names, _ := filepath.Glob(filepath.Join(dir, "part-*"))
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			b.Fatal(err)
		}
		lines = append(lines, strings.Split(strings.TrimSpace(string(data)), "\n")...)
	}
	return lines
}

func (b badJob) wrote(got []string, want ...string) {
	b.Helper()
	if !slices.Equal(got, want) {
		b.Errorf("the output is %q, want %q", got, want)
	}
}

func inputFile(t *testing.T, lines ...string) string {
	name := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func wordTopic(t *testing.T, words []string, opts ...kafka.SourceOption) *kafka.TopicSource[string] {
	broker := kafkatest.Start(t)
	broker.CreateTopic("in", 1)
	broker.Produce("in", words...)
	return kafka.Source("in", newWordCodec(), append(opts, kafka.Brokers(broker.Addr()), kafka.Until(kafka.Latest()))...)
}

// reading returns a job that panics on the record "7".
func reading[T any, S connector.Split, E any](source connector.Source[T, S, E]) func(*stream.Job) {
	return func(j *stream.Job) {
		stream.To(stream.Map(stream.From(j, "c", source), func(v T) T {
			if fmt.Sprint(v) == "7" {
				panic("seven")
			}
			return v
		}), "out", connector.Discard[T]())
	}
}

func writing[C any](sink connector.Sink[string, C], words ...string) func(*stream.Job) {
	return func(j *stream.Job) { stream.To(stream.FromSlice(j, "in", words), "c", sink) }
}

func TestConnectorsNamePositions(t *testing.T) {
	numbers := datagen.Source(5000, func(i int64) string { return strconv.FormatInt(i-3000, 10) })
	for position, build := range map[string]func(*stream.Job){
		"at index 3007":             reading(ratelimit.Limit(numbers, ratelimit.PerCheckpoint(5000))),
		"at offset 2":               reading(wordTopic(t, []string{"a", "bad", "7", "b"}, kafka.SkipUndecodable())),
		"at the line before byte 4": reading(file.Source(inputFile(t, "a", "7", "b"), file.Lines())),
	} {
		b := newBadJob(t)
		b.fails(b.run(build), "seven", "in split", position)
	}
}

func TestConnectorsSetUndecodableInputAside(t *testing.T) {
	words := []string{"w", "bad", "b", "panic"}
	for name, c := range map[string]struct {
		build func(*stream.Job)
		want  []string
	}{
		"kafka":         {reading(wordTopic(t, words)), []string{"bad offset 1", "panic offset 3"}},
		"kafka skips":   {reading(wordTopic(t, words, kafka.SkipUndecodable())), []string{"bad offset 1", "panic offset 3"}},
		"kafka handles": {reading(wordTopic(t, words, kafka.OnUndecodable(func(kafka.Record, error) error { return nil }))), []string{"panic offset 3"}},
		"lines":         {reading(file.Source(inputFile(t, words...), file.LinesOf(newWordCodec()))), []string{"bad position 2", "panic position 8"}},
		"csv":           {reading(file.Source(inputFile(t, words...), file.CSV[struct{ W word }]())), []string{"bad position 2", "panic position 8"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBadJob(t)
			b.fails(b.run(c.build), "bad-records.c.dir")
			b.setsAside(b.run(c.build, "dir"), c.want...)
		})
	}
}

func TestConnectorsNeverSetAnOutageAside(t *testing.T) {
	for _, build := range []func(*stream.Job){
		reading(wordTopic(t, []string{"outage"})),
		reading(file.Source(inputFile(t, "outage"), file.LinesOf(newWordCodec()))),
		writing(filesink.New(filesink.Local(t.TempDir()), filesink.LinesOf(newWordCodec(), ".txt"), filesink.DeadLetters(filesink.Local(t.TempDir()))), "outage"),
	} {
		if err := newBadJob(t).run(build, "dir"); !errors.Is(err, codec.ErrUnavailable) || strings.Contains(err.Error(), "bad-records.c.") {
			t.Errorf("got %v, want the outage", err)
		}
	}
}

func TestConnectorsSetUnwritableRecordsAside(t *testing.T) {
	words := []string{"a", "panic", "bad", "b"}
	try := func(build func(*stream.Job)) badJob {
		t.Helper()
		b := newBadJob(t)
		b.fails(b.run(build), "a worse word", "it failed on the record", "bad-records.c.dir")
		b.setsAside(b.run(build, "dir"), "bad", "panic")
		return b
	}
	dir := t.TempDir()
	b := try(writing(filesink.New(filesink.Local(dir), filesink.LinesOf(newWordCodec(), ".txt")), words...))
	b.wrote(b.lines(dir), "a", "b")

	broker := kafkatest.Start(t)
	broker.CreateTopic("out", 1)
	key := func(s string) []byte { return fmt.Append(nil, word(s).check()) }
	try(writing(kafka.KeyedSink("out", key, newWordCodec(), kafka.Brokers(broker.Addr())).WriteAhead("test"), words...))
	b.wrote(kafkatest.Values(broker.Read("out")), "a", "b")

	var got []string
	try(writing(funcsink.WriteAhead(newWordCodec(), rejectingInto(&got)), words...))
	try(writing(writeahead.Idempotent(newWordCodec(), func(ctx context.Context, batch *writeahead.Batch[string]) error {
		return batch.Records(ctx, func(s string, _ int64) error { return rejectingInto(&got)(ctx, []string{s}) })
	}), words...))
	b.wrote(got, "a", "b", "a", "b")
}

func rejectingInto(written *[]string) func(context.Context, []string) error {
	return func(_ context.Context, batch []string) error {
		if i := slices.Index(batch, "no"); i >= 0 {
			return funcsink.Reject(i, errors.New("refused"))
		}
		*written = append(*written, batch...)
		return nil
	}
}

// The write-ahead sink rejects the records after their checkpoint is complete.
func TestConnectorsSetRejectedRecordsAside(t *testing.T) {
	var got []string
	for _, build := range []func(*stream.Job){
		writing(funcsink.New(rejectingInto(&got)), "no", "a", "no"),
		writing(funcsink.WriteAhead(codec.String(), rejectingInto(&got)), "no", "a", "no"),
	} {
		got = nil
		b := newBadJob(t)
		b.fails(b.run(build), "refused", "bad-records.c.dir")
		b.setsAside(b.run(build, "dir"), "no", "no")
		b.fails(newBadJob(t).run(build, "dir", "max-per-hour=1"), "bad-records.c.max-per-hour")
		b.wrote(got, "a")
	}
}

func TestConnectorsObeyTheLimit(t *testing.T) {
	var got []string
	discard := funcsink.DeadLetter(func(context.Context, *connector.RecordError) error { return nil })
	for _, build := range []func(*stream.Job){
		reading(file.Source(inputFile(t, "bad", "bad"), file.LinesOf(newWordCodec()), file.SkipUndecodable())),
		writing(filesink.New(filesink.Local(t.TempDir()), filesink.Lines(), filesink.DeadLetters(filesink.Local(t.TempDir()))), "\n", "\n"),
		writing(funcsink.WriteAhead(codec.String(), rejectingInto(&got), discard), "no", "no", "a"),
	} {
		b := newBadJob(t)
		for range 2 { // The first run has not moved past the records.
			b.fails(b.run(build, "max-per-hour=1"), "bad-records.c.max-per-hour")
		}
		b.wrote(got)
		b.setsAside(b.run(build, "max-per-hour=2"))
	}
	// A handler takes precedence over the directory, and does not get its default limit.
	b, handler := newBadJob(t), file.OnUndecodable(func(file.Undecodable) error { return nil })
	b.setsAside(b.run(reading(file.Source(inputFile(t, strings.Repeat("bad\n", 1001)), file.LinesOf(newWordCodec()), handler)), "dir"))
}

func TestConnectorsCheckTableAndTopic(t *testing.T) {
	b, broker := newBadJob(t), kafkatest.Start(t)
	broker.CreateTopic("out", 1)
	broker.CreateTopic("dead", 1)
	build := writing(kafka.Sink("out", newWordCodec(), kafka.Brokers(broker.Addr())).WriteAhead("test"), "a", "bad")
	b.fails(b.run(build, "table=dead"), "bad-records.c.table applies only to a PostgreSQL sink")
	b.fails(b.run(build, "topic=out"), "name another topic")
	b.setsAside(b.run(build, "topic=dead", "dir"))
	b.wrote(kafkatest.Values(broker.Read("dead")), "bad")
	b.fails(newBadJob(t).run(writing(connector.Discard[string]()), "topic=dead"), "only to a Kafka sink")
	b.fails(newBadJob(t).run(reading(datagen.FromSlice([]string{})), "topic=dead"), "only to a sink")
}
