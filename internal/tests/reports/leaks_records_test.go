//go:build long

package reports

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	twmb "github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/file/avro"
	"github.com/weirstream/weir/connector/file/parquet"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// login is the record of the operators and the sinks. JSON cannot hold the score of badLogin.
type login struct {
	User     string
	Password string `json:"-" parquet:"-"`
	Score    float64
	At       time.Time
}

var badLogin = login{User: markedText, Password: markedText, Score: math.NaN(), At: time.Unix(1, 0)}

func userOf(l login) string         { return l.User }
func userKey(l login) []byte        { return []byte(l.User) }
func timeOfLogin(l login) time.Time { return l.At }

// parseUser fails with an error of strconv, which quotes its input.
func parseUser(l login) (int, error) { return strconv.Atoi(l.User) }

const notANumber = "invalid syntax"

// logins returns a source that emits the records once.
func logins(j *stream.Job, all ...login) stream.Stream[login] {
	return stream.FromSlice(j, "in", all, watermark.Monotonous(timeOfLogin))
}

// onBadLogin returns the preparation of a job that passes badLogin to add.
func onBadLogin(add func(*testing.T, stream.Stream[login])) func(*testing.T) func(*stream.Job) {
	return func(t *testing.T) func(*stream.Job) {
		return func(j *stream.Job) { add(t, logins(j, badLogin)) }
	}
}

// keyedParser fails on each record, with a panic if panics is true.
type keyedParser struct{ panics bool }

func (p keyedParser) construct(*state.Registry) keyedParser { return p }

func (p keyedParser) Process(_ *stream.Ctx[string, int], l login) error {
	_, err := parseUser(l)
	if p.panics {
		panic(err)
	}
	return err
}

func TestOperators(t *testing.T) {
	t.Parallel()
	process := func(p keyedParser) leakScenario {
		return leakScenario{cause: notANumber, canSetAside: true, prepare: onBadLogin(func(_ *testing.T, s stream.Stream[login]) {
			discard(stream.Process(stream.KeyBy(s, userOf), "op", p.construct), "out")
		})}
	}
	call := func(_ context.Context, l login) (int, error) { return parseUser(l) }
	searchForMarker(t, map[string]leakScenario{
		"keyed error": process(keyedParser{}),
		"keyed panic": process(keyedParser{panics: true}),
		"map": {cause: notANumber, canSetAside: true, prepare: onBadLogin(func(_ *testing.T, s stream.Stream[login]) {
			discard(stream.TryMap(s, parseUser, stream.ID("op")), "out")
		})},
		"call": {cause: notANumber, canSetAside: true, prepare: onBadLogin(func(_ *testing.T, s stream.Stream[login]) {
			discard(stream.AsyncMap(s, "op", call), "out")
		})},
		"waiting call": {cause: "records wait for a retry", prepare: func(*testing.T) func(*stream.Job) {
			return func(j *stream.Job) {
				users := stream.KeyBy(stream.FromSlice(j, "in", []string{markedText}), func(user string) string { return user })
				parse := func(_ context.Context, user string) (int, error) { return strconv.Atoi(user) }
				discard(stream.KeyedAsyncMap(users, "op", parse, stream.AsyncRetryLater(time.Hour, 1)), "out")
			}
		}},
		"record in no window": {cause: "it is in no window", prepare: func(*testing.T) func(*stream.Job) {
			return func(j *stream.Job) {
				users := stream.KeyBy(logins(j, login{User: markedText, At: time.Unix(30, 0)}), userOf)
				count := func(_ string, _ window.Span, n int64) int64 { return n }
				discard(stream.Aggregate(users, "op", window.Sliding(time.Second, time.Minute), agg.Count[login](), count), "out")
			}
		}},
	})
}

// payment is the record of the sources. Its fields refuse text, and Cents also refuses the marker.
type payment struct {
	Cents int8
	At    time.Time
}

// badJSON holds each kind of undecodable value, with the part of its message that must remain.
var badJSON = map[string]struct{ value, cause string }{
	"number": {`{"Cents":` + marker + `}`, "Cents of type int8"},
	"time":   {`{"At":` + strconv.Quote(markedText) + `}`, `member "At"`},
}

func writeFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "input")
	expect.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func avroFile(t *testing.T) string {
	schema, err := twmb.Parse(`{"type":"record","name":"payment","fields":[{"name":"Cents","type":"long"}]}`)
	expect.NoError(t, err)
	var content bytes.Buffer
	w, err := ocf.NewWriter(&content, schema)
	expect.NoError(t, err)
	cents, err := strconv.ParseInt(marker, 10, 64)
	expect.NoError(t, err)
	expect.NoError(t, w.Encode(map[string]any{"Cents": cents}))
	expect.NoError(t, w.Close())
	return writeFile(t, content.String())
}

func parquetFolder(t *testing.T) string {
	type row struct{ Cents string }
	dir := t.TempDir()
	expect.NoError(t, runner.Run(t.Context(), "input", func(j *stream.Job) {
		stream.To(stream.FromSlice(j, "in", []row{{markedText}}), "out", filesink.New(filesink.Local(dir), parquet.SinkFormat[row](parquet.Snappy)))
	}, runner.WithOption("execution.checkpointing.dir", t.TempDir())))
	return dir
}

// addFile adds the scenarios of a file whose record the source refuses or skips.
func addFile[T any](to map[string]leakScenario, name, cause string, format file.Format[T], path func(*testing.T) string) {
	read := func(opts ...file.Option) func(*testing.T) func(*stream.Job) {
		return func(t *testing.T) func(*stream.Job) {
			source := file.Source(path(t), format, opts...)
			return func(j *stream.Job) { discard(stream.From(j, "op", source), "out") }
		}
	}
	to[name] = leakScenario{read(), cause, true}
	to[name+" skipped"] = leakScenario{read(file.SkipUndecodable()), cause, false}
}

func TestSources(t *testing.T) {
	t.Parallel()
	with := func(content string) func(*testing.T) string {
		return func(t *testing.T) string { return writeFile(t, content) }
	}
	type amount struct{ Cents int8 }
	all := map[string]leakScenario{}
	addFile(all, "CSV number", "column Cents", file.CSV[amount](), with("Cents\n"+marker+"\n"))
	addFile(all, "CSV time", "column At", file.CSV[payment](), with("Cents,At\n1,x"+marker+"\n"))
	addFile(all, "CSV encoding", "not valid UTF-8", file.CSV[struct{ User string }](), with("User\n\xff"+marker+"\n"))
	all["CSV without a header"] = leakScenario{cause: "file.NoHeader", prepare: func(t *testing.T) func(*stream.Job) {
		source := file.Source(writeFile(t, marker+",x"+marker+"\n"), file.CSV[payment]())
		return func(j *stream.Job) { discard(stream.From(j, "op", source), "out") }
	}}
	addFile(all, "Avro", `column "Cents"`, avro.Format[amount](), avroFile)
	addFile(all, "Parquet", `column "Cents"`, parquet.Format[amount](), parquetFolder)
	for name, bad := range badJSON {
		addFile(all, "JSON "+name, bad.cause, file.JSONLines[payment](), with(bad.value+"\n"))
		read := func(opts ...kafka.SourceOption) func(*testing.T) func(*stream.Job) {
			return func(t *testing.T) func(*stream.Job) {
				broker := kafkatest.Start(t)
				broker.CreateTopic("in", 1)
				broker.Produce("in", bad.value)
				source := kafka.Source("in", codec.JSON[payment](), append(opts, kafka.Brokers(broker.Addr()))...)
				return func(j *stream.Job) { discard(stream.From(j, "op", source), "out") }
			}
		}
		all["Kafka "+name] = leakScenario{read(), bad.cause, true}
		all["Kafka "+name+" skipped"] = leakScenario{read(kafka.SkipUndecodable()), bad.cause, false}
		all["Kafka "+name+" handler"] = leakScenario{read(kafka.OnUndecodable(func(_ kafka.Record, err error) error { return err })), bad.cause, false}
	}
	searchForMarker(t, all)
}

func TestSinks(t *testing.T) {
	t.Parallel()
	toFiles := func(deadLetters bool) func(*testing.T) func(*stream.Job) {
		return onBadLogin(func(t *testing.T, s stream.Stream[login]) {
			var opts []filesink.Option
			if deadLetters {
				opts = append(opts, filesink.DeadLetters(filesink.Local(t.TempDir())))
			}
			stream.To(s, "op", filesink.New(filesink.Local(t.TempDir()), filesink.JSONLines[login](), opts...))
		})
	}
	toKafka := func(bad login, opts ...kafka.SinkOption) func(*testing.T) func(*stream.Job) {
		return func(t *testing.T) func(*stream.Job) {
			broker := kafkatest.Start(t)
			broker.CreateTopic("out", 1)
			broker.CreateTopic("dead", 1)
			sink := kafka.KeyedSink("out", userKey, codec.JSON[login](), append(opts, kafka.Brokers(broker.Addr()))...)
			return func(j *stream.Job) { stream.To(logins(j, bad), "op", sink) }
		}
	}
	large := login{User: marker + strings.Repeat("x", 2<<20), At: badLogin.At}
	toFunction := func(wrap func(error) error, opts ...funcsink.Option) func(*testing.T) func(*stream.Job) {
		return onBadLogin(func(_ *testing.T, s stream.Stream[login]) {
			stream.To(s, "op", funcsink.New(func(_ context.Context, batch []login) error {
				_, err := parseUser(batch[0])
				return wrap(err)
			}, opts...))
		})
	}
	reject := func(err error) error { return funcsink.Reject(0, err) }
	insert := func(err error) error { return fmt.Errorf("insert: %w", err) }
	searchForMarker(t, map[string]leakScenario{
		"file":              {toFiles(false), "NaN", true},
		"file dead letter":  {toFiles(true), "NaN", false},
		"Kafka":             {toKafka(badLogin, kafka.AtLeastOnce()), "NaN", true},
		"Kafka transaction": {toKafka(badLogin, kafka.ExactlyOnce("test")), "NaN", true},
		"Kafka large":       {toKafka(large, kafka.AtLeastOnce()), `topic "out"`, true},
		"Kafka skipped":     {toKafka(badLogin, kafka.AtLeastOnce(), kafka.SkipUnwritable()), "NaN", false},
		"Kafka dead letter": {toKafka(badLogin, kafka.AtLeastOnce(), kafka.DeadLetterTopic("dead")), "NaN", false},
		"function rejects":  {toFunction(reject), notANumber, true},
		"function fails":    {toFunction(insert, funcsink.Retries(0)), notANumber, false},
		"function retries":  {toFunction(insert), "keeps failing", false},
		"folder": {cause: "the folder", canSetAside: true, prepare: onBadLogin(func(t *testing.T, s stream.Stream[login]) {
			users := stream.Map(s, userOf)
			stream.To(users, "op", filesink.New(filesink.Local(t.TempDir()), filesink.Lines()).WithFolder(func(user string) string { return "../" + user }))
		})},
		"write-ahead log": {cause: "NaN", canSetAside: true, prepare: onBadLogin(func(_ *testing.T, s stream.Stream[login]) {
			stream.To(s, "op", writeahead.Idempotent(codec.JSON[login](), func(context.Context, *writeahead.Batch[login]) error { return nil }))
		})},
	})
}
