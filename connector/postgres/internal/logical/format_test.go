package logical

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	operators "github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	tables "github.com/weirstream/weir/table"
)

func TestStoredSplits(t *testing.T) {
	s := NewSource(nil, nil)
	all, err := s.EnumeratorCodec().Decode(stored(t, "source-unassigned-v1.bin"))
	expect.NoError(t, err)
	for i, c := range []struct{ file, want string }{
		{"source-range-v1.bin", `"items"#1: keys after ["4"]`},
		{"source-log-v1.bin", "log: LSN 1/10 of slot weir_shop_db_0a1b2c3d_abcdef"},
	} {
		data := stored(t, c.file)
		got, err := s.SplitCodec().Decode(data)
		expect.NoError(t, err)
		again, err := s.SplitCodec().Append(nil, got)
		expect.NoError(t, err)
		same, err := s.SplitCodec().Decode(again)
		if err != nil || !reflect.DeepEqual(same, got) || !reflect.DeepEqual(got, all[i]) || got.SplitID()+": "+got.Position() != c.want {
			t.Errorf("%s is %s at %s, error %v", c.file, again, got.Position(), err)
		}
		data[0] = sourceStateVersion + 1
		_, err = s.SplitCodec().Decode(data)
		expect.Error(t, err, "version from 1 to 2")
	}
}

// The stored splits have every member of their version.
func TestGoldenSplitsKeepEveryMember(t *testing.T) {
	items := tableSchema{
		Name: `"items"`, Membership: 16401, Key: []string{"id"},
		Columns: []columnSchema{{
			Field: "Value.Doc", Name: "doc", Number: 2, Type: 3802, NameVersion: "740.739",
			Labels: []string{"16382.738:a"}, Members: []string{"Value.Doc.City(city)"}, Conversions: map[string]string{"Value.Doc.City": "string"},
		}},
		Relations: []relationSchema{{OID: 16391, Name: "public.low", File: 16392, Attached: "741", KeyConstraint: 21}},
	}
	want := Unassigned{
		{Range: &keyRange{Table: `"items"`, Number: 1, Generation: 7, After: []string{"4"}, Until: []string{"9"}, Partitions: "{16391}"}},
		{Log: &logSplit{
			Origin: origin{
				Snapshot: 2, Generation: 7, System: "7455000000000000001", Timeline: 3, Slot: "weir_shop_db_0a1b2c3d_abcdef", Temporary: true,
				Publication: "weir_shop_db_0a1b2c3d", PublicationVersion: "16400.750", Tables: []tableSchema{items}, ServerStart: "2026-03-01 10:00:00+00",
			},
			At: logPosition{LSN: 1<<32 + 16, Commit: 1<<32 + 256, Changes: 5, Loaded: true, Last: commitStamp{LSN: 1 << 32, Time: 820000000000000}},
		}},
	}
	c := NewSource(nil, nil).EnumeratorCodec()
	if got, err := c.Decode(stored(t, "source-members-v1.bin")); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("version 1 is read as %+v, %v", got, err)
	}
	keys := keySet(nil).with("4")
	want[1].Log.At.Ahead = 1<<32 + 512
	want[1].Log.Origin.Progress = map[string]tableProgress{
		`"items"`: {Generation: 8, Due: true, NotBefore: 1772359200000, Reading: true, After: []string{"2"}, Awaited: true, SetAside: keys},
	}
	want = append(want, Split{Range: &keyRange{Table: `"items"`, Number: -1, SetAside: keys}})
	current, err := c.Append(nil, want)
	expect.NoError(t, err)
	if got, err := c.Decode(golden.File(t, "testdata/source-members-v2.bin", current)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %s", got, err, current)
	}
}

func FuzzSplit(f *testing.F) {
	f.Add(stored(f, "source-range-v1.bin"))
	f.Add(stored(f, "source-log-v1.bin"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := NewSource(nil, nil).SplitCodec().Decode(data); err == nil && (s.SplitID() == "" || s.Position() == "") {
			t.Errorf("the split %v has no description", s)
		}
	})
}

// These messages describe and change the relation 1, which is the table items.
const (
	relationMessage = "R\x00\x00\x00\x01s\x00items\x00f\x00\x02\x01id\x00\x00\x00\x00\x17----\x01name\x00\x00\x00\x00\x19----"
	beginMessage    = "B\x00\x00\x00\x00\x00\x00\x00\x10------------"
	laterMessage    = "B\x00\x00\x00\x00\x00\x00\x00\x20------------"
	updateMessage   = "U\x00\x00\x00\x01O\x00\x02t\x00\x00\x00\x011t\x00\x00\x00\x01aN\x00\x02t\x00\x00\x00\x012u"
	patchMessage    = "U\x00\x00\x00\x01N\x00\x02t\x00\x00\x00\x013u"
	nullMessage     = "I\x00\x00\x00\x01N\x00\x02t\x00\x00\x00\x013n"
	commitMessage   = "C---------\x00\x00\x00\x00\x00\x00\x00\x20--------"
)

// fixedServer has no rows, and a catalog that never changes.
type fixedServer struct{}

func (fixedServer) refreshCatalog() error                                    { return nil }
func (fixedServer) isPartition(uint32) (bool, error)                         { return false, nil }
func (fixedServer) readAgain(*describedTable, [][]byte, []int) (bool, error) { return false, nil }
func (fixedServer) requestReload(*describedTable, string)                    {}
func (fixedServer) convert([][]byte) error                                   { return nil }

func decodeMessages(t *testing.T, messages ...string) *logDecoder {
	s := NewSource(nil, nil)
	AddTable[int, item](s, "items")
	described := &catalog.Table{PrimaryKey: []string{"id"}, Columns: []catalog.Column{{Name: "id", Type: catalog.Type{OID: pgtype.Int4OID}}, {Name: "name"}}}
	rows, err := newRowDecoder(s.Tables[0], described)
	expect.NoError(t, err)
	d := &logDecoder{relations: map[uint32]*logRelation{}, batch: new(fetched), server: fixedServer{}, version: 1}
	d.catalog.tableOf = map[uint32]*describedTable{1: {Table: described, decoder: rows}}
	for _, m := range messages {
		expect.NoError(t, d.decode([]byte(m)))
	}
	return d
}

func TestBadRowIsDeletedWithItsTransaction(t *testing.T) {
	d := decodeMessages(t, beginMessage, relationMessage, updateMessage, commitMessage, laterMessage, nullMessage)
	if first := d.take(); !slices.Equal(first.ends, []int{2}) || first.bad[0].end != 1 || d.take() != nil {
		t.Errorf("the first batch is %+v", first)
	}
	expect.NoError(t, d.decode([]byte(commitMessage)))
	b := d.take()
	if !reflect.DeepEqual(b.records, []Record{{0, &tables.Edit[int, item]{Kind: tables.Delete, Key: 3}}}) || b.bad[0].end != 0 || b.bad[0].record.Key != "3" {
		t.Errorf("the second batch is %+v", b)
	}
}

func TestUnchangedValueComesFromTheStoredRowUnlessThatWasSetAside(t *testing.T) {
	type edit = tables.Edit[int, item]
	d := decodeMessages(t, beginMessage, relationMessage, patchMessage, nullMessage, patchMessage)
	want := []Record{
		{0, &edit{Kind: operators.KeepField, Generation: 1, Key: 3}}, {0, &edit{Kind: operators.PatchRow, Key: 3, Value: item{ID: 3}}},
		{0, &edit{Kind: tables.Delete, Key: 3}}, {0, &edit{Kind: tables.Delete, Key: 3}},
	}
	if !reflect.DeepEqual(d.batch.records, want) {
		t.Errorf("the batch is %+v", d.batch)
	}
}

func TestNoCheckpointWhileRowsAreAheadOfTheLog(t *testing.T) {
	d := decodeMessages(t, beginMessage, relationMessage, updateMessage)
	d.at.Ahead = 0x30
	expect.NoError(t, d.decode([]byte(commitMessage)))
	expect.NoError(t, d.skipTo(0x2f))
	if d.take() != nil {
		t.Error("a checkpoint may follow before the log has reached the rows")
	}
	expect.NoError(t, d.skipTo(0x30))
	if b := d.take(); b == nil || !slices.Equal(b.ends, []int{2}) {
		t.Errorf("the batch is %+v", b)
	}
}

func FuzzLogMessages(f *testing.F) {
	for _, m := range []string{updateMessage, patchMessage, nullMessage, commitMessage, "T\x00\x00\x00\x01\x00\x00\x00\x00\x01"} {
		f.Add([]byte(relationMessage), []byte(m))
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		d := decodeMessages(t, beginMessage, relationMessage)
		if d.decode(first) == nil && d.decode(second) == nil && len(d.batch.records) > 4 {
			t.Errorf("two messages have made %d records", len(d.batch.records))
		}
	})
}

func TestValuesThatDoNotFitTheirFields(t *testing.T) {
	array := catalog.Type{Element: &catalog.Type{OID: pgtype.Int4OID}}
	for text, c := range map[string]struct {
		field any
		from  catalog.Type
	}{
		"128": {new(int8), catalog.Type{OID: pgtype.Int4OID}}, "-1": {new(uint), catalog.Type{OID: pgtype.Int4OID}}, "1.50": {new(int), catalog.Type{OID: pgtype.NumericOID}},
		"1e300": {new(float32), catalog.Type{OID: pgtype.Float8OID}}, "infinity": {new(time.Time), catalog.Type{OID: pgtype.TimestamptzOID}},
		"1 mon": {new(time.Duration), catalog.Type{OID: pgtype.IntervalOID}}, "200000 days": {new(time.Duration), catalog.Type{OID: pgtype.IntervalOID}},
		"{NULL}": {new([]int), array}, "{{1}}": {new([]int), array}, "{1}": {new([2]int), array},
	} {
		v := reflect.ValueOf(c.field)
		if (parsers{pgtype.NewMap()}).nullable(v.Type().Elem(), c.from)([]byte(text), v.UnsafePointer()) == nil {
			t.Errorf("%s is read as %v", text, v.Elem())
		}
	}
}

// A restored job finds its slot by this name.
func TestSlotName(t *testing.T) {
	got, err := sourceAt("dbname=shop").slotName(t.Context(), connector.Config{Job: "My-Job", Operator: "db"})
	if want := "weir_my_job_db_c1b243bd"; err != nil || got != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}
