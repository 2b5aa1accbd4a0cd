package logical

import (
	"context"
	"fmt"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	tables "github.com/weirstream/weir/table"
)

const (
	maxRangesPerTable = 256
	// samplesPerRange is the number of a table's pages that are read to find the bound of one range.
	samplesPerRange = 8
	// One query reads a page of rows into memory, so back-pressure holds no lock and no snapshot on the
	// server. The number of rows adapts to pageBytes, and a page is cut off at maxPageBytes.
	firstPageRows = 256
	maxPageRows   = 32 << 10
	pageBytes     = 2 << 20
	maxPageBytes  = 8 * pageBytes
)

// cutRanges divides all possible keys of a table into ranges of about RangeBytes.
func (s *Source) cutRanges(ctx context.Context, conn *Conn, t *describedTable, generation uint32) ([]Split, error) {
	var relations []uint32
	for _, r := range t.schema.Relations {
		relations = append(relations, r.OID)
	}
	var size int64
	if err := conn.QueryRow(ctx, `SELECT coalesce(sum(pg_relation_size(r)), 0)::bigint FROM unnest($1::oid[]) r`, relations).Scan(&size); err != nil {
		return nil, err
	}
	last := &keyRange{Table: t.schema.Name, Generation: generation}
	splits, count := []Split{{Range: last}}, min(size/s.RangeBytes, maxRangesPerTable)
	if count < 2 {
		return splits, nil
	}
	bounds := conn.PgConn().ExecParams(ctx, fmt.Sprintf(`SELECT DISTINCT ON (weir_range) %[1]s
		FROM (SELECT %[1]s, ntile(%[2]d) OVER (ORDER BY %[1]s) weir_range FROM %[3]s TABLESAMPLE SYSTEM (%[4]g)) s ORDER BY weir_range, %[1]s OFFSET 1`,
		catalog.QuoteAll(t.PrimaryKey), count, t.Name, min(100, float64(100*count*samplesPerRange*8192)/float64(size))), nil, nil, nil, nil).Read()
	for _, bound := range bounds.Rows {
		for _, text := range bound {
			last.Until = append(last.Until, string(text))
		}
		last = &keyRange{Table: last.Table, Number: len(splits), Generation: generation, After: last.Until}
		splits = append(splits, Split{Range: last})
	}
	return splits, bounds.Err
}

// rangeScan reads the pages of one range.
type rangeScan struct {
	conn  *Conn
	table *describedTable
	rest  keyRange
	// rows is the size of the next page.
	rows int
}

func (r *Reader) readRange(ctx context.Context, rest keyRange) error {
	s := rangeScan{conn: &r.conn, rest: rest, rows: firstPageRows}
	for {
		var page *fetched
		err := r.conn.retry(ctx, "reading table "+rest.Table, func(*connector.Retry) error {
			err := r.conn.briefly(ctx, func(ctx context.Context) (err error) {
				if s.table == nil {
					s.table, err = r.find(rest.Table).Describe(ctx, r.conn.Connection)
				}
				if err == nil {
					page, err = s.readPage(ctx)
				}
				return err
			})
			if err != nil {
				s.table, s.rows = nil, max(1, s.rows/4)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("read table %s: %w", rest.Table, err)
		}
		r.send(page)
		if page.last {
			return nil
		}
		s.rest = *page.splitAt(len(page.ends) - 1).Range
	}
}

func (s *rangeScan) query() (sql string, parameters [][]byte) {
	key, columns := catalog.QuoteAll(s.table.PrimaryKey), catalog.QuoteAll(s.table.decoder.columns)
	// bound compares the first columns of the key with texts.
	bound := func(operator string, texts []string) string {
		if len(texts) == 0 {
			return "true"
		}
		var places []string
		for _, text := range texts {
			parameters = append(parameters, []byte(text))
			places = append(places, fmt.Sprint("$", len(parameters)))
		}
		return fmt.Sprintf("(%s) %s (%s)", catalog.QuoteAll(s.table.PrimaryKey[:min(len(texts), len(s.table.PrimaryKey))]), operator, strings.Join(places, ", "))
	}
	until := s.rest.Until
	conditions := bound(">", s.rest.After) + " AND " + bound("<=", until[:min(1, len(until))])
	from := s.table.Name.String()
	if s.table.Kind == "r" {
		from = "ONLY " + from
	} else if s.rest.Partitions != "" {
		parameters = append(parameters, []byte(s.rest.Partitions))
		conditions += fmt.Sprintf(" AND tableoid = ANY ($%d)", len(parameters))
	}
	sql = fmt.Sprintf("SELECT %s FROM %s WHERE %s ORDER BY %s LIMIT %d", columns, from, conditions, key, s.rows)
	if len(until) > 1 {
		// Before PostgreSQL 18, only the first column of an upper bound ends the scan of an index. The whole
		// bound is therefore applied after the LIMIT, so that the scan passes it by at most one page.
		sql = fmt.Sprintf("SELECT * FROM (%s) page WHERE %s ORDER BY %s", sql, bound("<=", until), key)
	}
	return sql, parameters
}

func (s *rangeScan) readPage(ctx context.Context) (*fetched, error) {
	// Without statistics, the server might sort the rest of the range for each page.
	if _, err := s.conn.Exec(ctx, "SET enable_sort = off"); err != nil {
		return nil, err
	}
	page := &fetched{records: make([]Record, 0, s.rows), ends: make([]int, 0, s.rows)}
	// keys has the key of each row, with a NUL after each column. No text of the server contains a NUL.
	keys := make([]byte, 0, 8*s.rows)
	offsets := make([]int, 1, s.rows+1)
	size := 0
	sql, parameters := s.query()
	result := s.conn.PgConn().ExecParams(ctx, sql, parameters, nil, nil, nil)
	for size < maxPageBytes && result.NextRow() {
		row := result.Values()
		for i, text := range row {
			size += len(text)
			if i < len(s.table.PrimaryKey) {
				keys = append(append(keys, text...), 0)
			}
		}
		s.table.decoder.add(page, tables.Set, s.rest.Generation, row)
		page.ends = append(page.ends, len(page.records))
		offsets = append(offsets, len(keys))
	}
	// The driver would receive and discard the rest of a page that is cut off, however large its rows are.
	canceled := size >= maxPageBytes && len(page.ends) < s.rows && s.conn.PgConn().CancelRequest(ctx) == nil
	if _, err := result.Close(); err != nil && (!canceled || client.SQLState(err) != client.QueryCanceled) {
		return nil, err
	}
	whole := s.rest
	page.splitAt = func(i int) Split {
		rest := whole
		rest.After = strings.Split(string(keys[offsets[i]:offsets[i+1]-1]), "\x00")
		return Split{Range: &rest}
	}
	page.last = size < maxPageBytes && len(page.ends) < s.rows
	s.rows = min(maxPageRows, 1+pageBytes/(1+size/max(1, len(page.ends))))
	_, err := s.conn.flushLog(ctx)
	return page, err
}
