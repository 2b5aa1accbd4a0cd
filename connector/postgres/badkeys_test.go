//go:build long

package postgres

import (
	"database/sql/driver"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

type fragileName struct{ Text string }

func (n fragileName) Value() (driver.Value, error) {
	if n.Text == "panic" {
		panic("a fragile name")
	}
	return n.Text, nil
}

func TestRealKeysForBadRecords(t *testing.T) {
	type row struct {
		ID   int
		Name fragileName
	}
	var rows []row
	for i, name := range []string{"good", "panic", "\x00", "bad", "unknown", "good"} {
		rows = append(rows, row{i, fragileName{name}})
	}
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, strictTable)
		checkpoints := t.TempDir()
		aside := t.TempDir()
		run := func(opts ...runner.Option) error {
			return runner.Run(t.Context(), "keys", func(j *stream.Job) {
				switch in := stream.FromSlice(j, "in", rows); m {
				case writeAheadMode:
					stream.To(in, "out", Sink[row]("items", URL(db.url)))
				case upsertMode:
					stream.To(in, "out", UpsertSink[row]("items", URL(db.url)))
				case twoPhaseMode:
					stream.To(in, "out", TwoPhaseSink[row]("items", URL(db.url)))
				}
			}, append(opts, runner.WithParallelism(2), runner.WithLogger(slog.New(slog.DiscardHandler)), runner.WithOption("restart-strategy.type", "none"),
				runner.WithOption("execution.checkpointing.interval", "1 h"), runner.WithOption("execution.checkpointing.dir", checkpoints))...)
		}
		if err := run(); err == nil || !strings.Contains(err.Error(), "bad-records.out.dir") {
			t.Fatalf("the error does not name the key: %v", err)
		}
		dir, table := runner.WithOption("bad-records.out.dir", aside), runner.WithOption("bad-records.out.table", "dead")
		want := []string{"1", "2", "3", "4"}
		if m == writeAheadMode {
			wantFatal(t, run(dir), "rejects the row", "bad-records.out.table")
			wantFatal(t, run(dir, table, runner.WithOption("bad-records.out.max-per-hour", "1")), "max-per-hour")
			db.expect(itemIDs)
			expect.NoError(t, run(dir, table))
			db.expect("SELECT key FROM dead ORDER BY key", want[2:]...)
			want = want[:2]
		} else {
			expect.NoError(t, run(dir))
		}
		db.expect(itemIDs, "0", "5")
		var lines string
		names, _ := filepath.Glob(filepath.Join(aside, "*.jsonl"))
		for _, name := range names {
			data, err := os.ReadFile(name)
			expect.NoError(t, err)
			lines += string(data)
		}
		for _, key := range want {
			if !strings.Contains(lines, `"key":"`+key+`"`) || strings.Count(lines, "\n") != len(want) {
				t.Fatalf("want the keys %v, got:\n%s", want, lines)
			}
		}
	})
}
