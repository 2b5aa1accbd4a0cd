package postgres

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func stored(t testing.TB, name string) []byte {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	expect.NoError(t, err)
	return data
}

func TestStoredRows(t *testing.T) {
	var format codec.Format
	expect.NoError(t, json.Unmarshal(stored(t, "row-format-v1.json"), &format))
	l, err := parseLayout(format)
	expect.NoError(t, err)
	texts, err := l.texts(stored(t, "row-v1.bin"))
	expect.NoError(t, err)
	if got := l.badRow(texts, nil, nil).record; got != `{"at":"2000-01-01 00:00:01.5Z","id":"7","name":"seven","note":null}` {
		t.Errorf("the row is %s", got)
	}
	texts, err = l.texts(stored(t, "row-widened-v1.bin"))
	expect.NoError(t, err)
	if *texts[0] != "9223372036854775808" {
		t.Errorf("the widened value is %s", *texts[0])
	}
	e := sampleEncoder(t)
	row, err := e.appendRow(nil, erased.RefTo(&sample{7, "seven", time.Unix(column.EpochSeconds+1, 5e8), nil}))
	if err != nil || !bytes.Equal(row, stored(t, "row-v1.bin")) || e.layout.format() != format {
		t.Errorf("the encoder writes %q in the format %v, error %v", row, e.layout.format(), err)
	}
	letter := stored(t, "dead-letter-v1.bin")
	bad, err := decodeBadRow(letter)
	if err != nil || !isDeadLetter(letter) || bad.key != "8" || bad.cause.Error() != "the reason" || !bytes.Equal(bad.appendTo(nil), letter) {
		t.Errorf("the dead letter is %v, error %v", bad, err)
	}
	format.Version++
	_, err = parseTables(format, []string{"t"})
	expect.Newer(t, unreadableLog(err))
}

// The stored record deletes a key from the second table, whose column was widened.
func TestStoredTables(t *testing.T) {
	format := codec.Format{ID: "weir.postgres.tables", Version: 1, Schema: string(stored(t, "tables-format-v1.json"))}
	tables, err := parseTables(format, []string{`"s"."b"`, `"new"`, `"a"`})
	expect.NoError(t, err)
	row, ok := bytes.CutPrefix(stored(t, "tables-deletion-v1.bin"), tables[0].prefix)
	texts, err := tables[0].layout.texts(row)
	expect.NoError(t, err)
	if !ok || !isDeletion(row) || *texts[0] != "5000000000" || texts[1] != nil || tables[1].layout != nil {
		t.Errorf("got %q in %v", row, tables)
	}
	if _, err := parseTables(format, []string{`"a"`}); err == nil {
		t.Error("the rows of a removed target are dropped")
	}
}

func FuzzTables(f *testing.F) {
	f.Add(string(stored(f, "tables-format-v1.json")), stored(f, "tables-deletion-v1.bin"))
	f.Fuzz(func(t *testing.T, schema string, record []byte) {
		tables, _ := parseTables(codec.Format{ID: multiFormatID, Version: multiFormatVersion, Schema: schema}, []string{`"a"`, `"s"."b"`})
		for _, table := range tables {
			if row, ok := bytes.CutPrefix(record, table.prefix); ok && table.layout != nil {
				if texts, err := table.layout.texts(row); err == nil && len(texts) != len(table.layout.names) {
					t.Errorf("%d values for the columns %q", len(texts), table.layout.names)
				}
			}
		}
	})
}

func TestStoredTransaction(t *testing.T) {
	got, err := transactionCodec{}.Decode(stored(t, "transaction-v1.json"))
	want := Transaction{transactionID{"k3f9", "totals", 2, 1, 17}, 4294968030, "app", catalog.TableName{Schema: "public", Name: "weir_markers"}}
	if err != nil || got != want {
		t.Errorf("got %#v and %v", got, err)
	}
}

func FuzzRow(f *testing.F) {
	schema := sampleEncoder(f).layout.format().Schema
	f.Add(schema, stored(f, "row-v1.bin"))
	f.Add(schema, stored(f, "dead-letter-v1.bin"))
	f.Fuzz(func(t *testing.T, schema string, row []byte) {
		l, err := parseLayout(codec.Format{ID: rowFormatID, Version: rowFormatVersion, Schema: schema})
		if err != nil {
			return
		}
		if isDeadLetter(row) {
			_, _ = decodeBadRow(row)
		}
		line, err := (&transaction{layout: l}).textAppender()(nil, row)
		if err == nil && (bytes.Count(line, []byte("\t")) != len(l.names)-1 || bytes.IndexByte(line, '\n') != len(line)-1) {
			t.Errorf("%q is not one line with %d values", line, len(l.names))
		}
	})
}

func FuzzTransaction(f *testing.F) {
	f.Add(stored(f, "transaction-v1.json"))
	f.Fuzz(func(t *testing.T, data []byte) {
		decoded, err := transactionCodec{}.Decode(data)
		if err != nil {
			return
		}
		encoded, err := transactionCodec{}.Append(nil, decoded)
		expect.NoError(t, err)
		again, err := transactionCodec{}.Decode(encoded)
		if gid := []byte(decoded.String()); err != nil || again != decoded || len(gid) >= 200 || bytes.ContainsAny(gid, `'\%`) {
			t.Errorf("%#v becomes %#v, error %v", decoded, again, err)
		}
	})
}

func BenchmarkAppendRow(b *testing.B) {
	e, record := sampleEncoder(b), sample{7, "a product with a name", time.Unix(column.EpochSeconds+1, 5e8), nil}
	var row []byte
	var err error
	for b.Loop() {
		if row, err = e.appendRow(row[:0], erased.RefTo(&record)); err != nil {
			b.Fatal(err)
		}
	}
}
