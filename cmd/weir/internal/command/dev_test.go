package command

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/devbroker"
)

// startInBackground runs a command until stop is called or the test ends. stop acts like Ctrl-C, and
// expects exit code 0.
func startInBackground(t *testing.T, args ...string) (stdout io.Reader, stop func()) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	r, w := io.Pipe()
	code := make(chan int, 1)
	go func() {
		defer w.Close()
		code <- (&Program{Stdout: w, Stderr: t.Output()}).Run(ctx, args)
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		_, _ = io.Copy(io.Discard, r)
		if got := <-code; got != exitDone {
			t.Errorf("weir %s: exit code %d", args, got)
		}
	})
	t.Cleanup(stop)
	return r, stop
}

// devBroker is a running weir dev.
type devBroker struct {
	*testing.T
	addr, port string
	stop       func()
}

func startDev(t *testing.T, dir string, args ...string) *devBroker {
	t.Helper()
	stdout, stop := startInBackground(t, append([]string{"dev", "--port", "0", "--dir", dir, "--output", "json"}, args...)...)
	var announced struct{ Address string }
	if err := json.NewDecoder(stdout).Decode(&announced); err != nil {
		t.Fatal(err)
	}
	host, port, err := net.SplitHostPort(announced.Address)
	if err != nil || host != "127.0.0.1" {
		t.Fatalf("the broker listens on %s (%v)", announced.Address, err)
	}
	return &devBroker{t, announced.Address, port, stop}
}

func (b *devBroker) dev(input string, args ...string) result {
	b.Helper()
	return weir(b.T, input, append(append([]string{"dev"}, args...), "--port", b.port)...)
}

func (b *devBroker) prints(want string, args ...string) {
	b.Helper()
	if r := b.dev("", args...); r.code != exitDone || r.out != want {
		b.Errorf("weir dev %s: exit code %d and output %.200q, want %.200q\n%s", args, r.code, r.out, want, r.err)
	}
}

func TestDevKeepsLinesAcrossARestart(t *testing.T) {
	t.Parallel()
	dir, long := t.TempDir(), strings.Repeat("x", devbroker.MaxRecordBytes)
	b := startDev(t, dir, "--topic", "wide:3")
	b.dev("a\r\n\n"+long+"\r\nb", "produce", "t").want(t, exitDone, "Produced 3 records to t and skipped 1 empty line.")
	b.stop()
	b.dev("a\n", "produce", "t").want(t, exitFailed, "no Kafka broker answers at "+b.addr, `start the broker with "weir dev"`)

	b = startDev(t, dir)
	b.prints("a\n"+long+"\nb\n", "consume", "t")
	b.prints("", "consume", "wide")
	b.dev("", "consume", "typo").want(t, exitFailed, "does not exist", "weir dev topics")
	b.prints("  TOPIC  PARTITIONS  OFFSETS  UNCOMMITTED\n  t      1           3        0\n  wide   3           0        0\n", "topics")
}

func TestDevProduceStopsAtAnInvalidLine(t *testing.T) {
	t.Parallel()
	b := startDev(t, t.TempDir())
	b.dev("k=a=b\nno key\nk=c\n", "produce", "t", "--key-separator", "=").want(t, exitFailed, "after 1 acknowledged record", "line 2 has no key separator")
	for _, extra := range []int{1, 100} {
		b.dev("\n"+strings.Repeat("x", devbroker.MaxRecordBytes+extra)+"\nc\n", "produce", "t").want(t, exitFailed, "after 0 acknowledged records", "line 2 is longer")
	}
	b.prints("k: a=b\n", "consume", "t", "--key-separator", ": ")
}

func TestDevProduceSetsTimestamps(t *testing.T) {
	t.Parallel()
	b := startDev(t, t.TempDir())
	produce := func(input string) result {
		return b.dev(input, "produce", "t", "--timestamp-separator", "|", "--key-separator", "|")
	}
	produce("2026-01-01T13:00:00.25+01:00|ann|a|b\n1500|bo|c\n").want(t, exitDone, "2 records")
	for line, want := range map[string]string{
		"a":                        "line 1 has no timestamp separator",
		"1500|a":                   "line 1 has no key separator",
		"noon|k|a":                 "line 1: invalid timestamp",
		"-1|k|a":                   "outside the years 1970 to 2261",
		"1767268800000000|k|a":     "outside the years 1970 to 2261",
		"0001-01-01T00:00:00Z|k|a": "outside the years 1970 to 2261",
	} {
		produce(line).want(t, exitFailed, want)
	}
	b.prints(`{"key":"ann","offset":0,"partition":0,"timestamp":"2026-01-01T12:00:00.250Z","value":"a|b"}
{"key":"bo","offset":1,"partition":0,"timestamp":"1970-01-01T00:00:01.500Z","value":"c"}
`, "consume", "t", "--output", "json")
}

func TestDevConsumeEscapesOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	b := startDev(t, t.TempDir())
	b.dev("\x1b[2J\n\xff\n", "produce", "t").want(t, exitDone)
	b.prints("\x1b[2J\n\xff\n", "consume", "t")
	run(t, Program{Terminal: true}, "", "dev", "consume", "t", "--port", b.port).want(t, exitDone, `\x1b[2J`+"\n"+`\xff`+"\n")
	b.dev("", "consume", "t", "--output", "json").want(t, exitDone, `{"key":null,"offset":0,"partition":0,"timestamp":"`, `"value":"\u001b[2J"}`, `"value_base64":"/w=="}`)
}

func TestDevConsumeShowsOnlyCommittedRecords(t *testing.T) {
	t.Parallel()
	b := startDev(t, t.TempDir())
	stdout, _ := startInBackground(t, "dev", "consume", "t", "--follow", "--port", b.port)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.TransactionalID("id"), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, value := range []string{"aborted", "committed"} {
		must(cl.BeginTransaction())
		must(cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		b.prints("", "consume", "t")
		b.dev("", "consume", "t").want(t, exitDone, "An open transaction hides the records of partition 0")
		must(cl.EndTransaction(t.Context(), value == "committed"))
	}
	b.prints("committed\n", "consume", "t")
	if line, err := bufio.NewReader(stdout).ReadString('\n'); line != "committed\n" {
		t.Errorf("--follow printed %q (%v)", line, err)
	}
}

func TestDevNamesTheRemedy(t *testing.T) {
	t.Parallel()
	b := startDev(t, t.TempDir())
	b.dev("", "--dir", t.TempDir()).want(t, exitFailed, "cannot listen", "choose another port with --port")
	b.dev("", "--topic", "t:0").want(t, exitUsage, "from 1 to 1000")
	b.dev("", "consum", "t").want(t, exitUsage, "commands are produce, consume and topics")
	b.dev("", "produce").want(t, exitUsage, "exactly one TOPIC")
	b.dev("", "consume", "a/b").want(t, exitUsage, "invalid topic name")
}

func FuzzDevInput(f *testing.F) {
	f.Add("k=v\r\n\nlast", "=")
	f.Add("clicks:4", "")
	f.Add("1500|a\n2026-01-01T12:00:00Z|b", "|")
	f.Fuzz(func(t *testing.T, input, separator string) {
		if name, partitions, err := parseTopicFlag(input); err == nil && (name == "" || partitions < 1) {
			t.Errorf("accepted topic %q with %d partitions", name, partitions)
		}
		_, _ = scanRecords(strings.NewReader(input), lineFormat{keySeparator: separator}, func(r devbroker.Record) bool {
			if line := string(r.Key) + separator + string(r.Value); line == "" || strings.Contains(line, "\n") || !strings.Contains(input, line) {
				t.Errorf("the record %q is not a line of the input", line)
			}
			return true
		})
		_, _ = scanRecords(strings.NewReader(input), lineFormat{timeSeparator: separator}, func(r devbroker.Record) bool {
			if separator != "" && r.Time.UnixNano() < 0 {
				t.Errorf("accepted the timestamp %v", r.Time)
			}
			return true
		})
	})
}
