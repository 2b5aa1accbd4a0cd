package postgres

// chunkBytes is the size at which a sink sends the rows that it has collected.
const chunkBytes = 4 << 20

// rowBuffer holds encoded rows and dead letters with their event times.
type rowBuffer struct {
	data []byte
	// ends holds the offset in data at which each row ends.
	ends  []int
	times []int64
}

// extend replaces the data with data, which has one more row.
func (b *rowBuffer) extend(data []byte, eventTime int64) {
	b.data = data
	b.ends = append(b.ends, len(data))
	b.times = append(b.times, eventTime)
}

// add appends a copy of a row.
func (b *rowBuffer) add(row []byte, eventTime int64) { b.extend(append(b.data, row...), eventTime) }

// each is the loggedRows of the buffer.
func (b *rowBuffer) each(fn func(row []byte, eventTime int64) error) error {
	for i, eventTime := range b.times {
		if err := fn(b.row(i), eventTime); err != nil {
			return err
		}
	}
	return nil
}

// truncate keeps the first n rows.
func (b *rowBuffer) truncate(n int) {
	size := 0
	if n > 0 {
		size = b.ends[n-1]
	}
	b.data = b.data[:size]
	b.ends = b.ends[:n]
	b.times = b.times[:n]
}

func (b *rowBuffer) len() int { return len(b.ends) }

func (b *rowBuffer) full() bool { return len(b.data) >= chunkBytes }

func (b *rowBuffer) row(i int) []byte {
	if i == 0 {
		return b.data[:b.ends[0]]
	}
	return b.data[b.ends[i-1]:b.ends[i]]
}

func (b *rowBuffer) reset() {
	if cap(b.data) > 4*chunkBytes {
		b.data = nil // Do not keep the memory of one huge row.
	}
	b.truncate(0)
}

// rowSource calls fn with each of a sequence of encoded rows, and returns the first error.
type rowSource func(fn func(row []byte) error) error

// collect returns the rows, which are valid as long as the source keeps them.
func (s rowSource) collect() (rows [][]byte, _ error) {
	err := s(func(row []byte) error {
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

func sliceSource(rows [][]byte) rowSource {
	return func(fn func(row []byte) error) error {
		for _, row := range rows {
			if err := fn(row); err != nil {
				return err
			}
		}
		return nil
	}
}

// between returns the rows from index from up to index to, without the dead letters.
func (b *rowBuffer) between(from, to int) rowSource {
	return func(fn func(row []byte) error) error {
		for i := from; i < to; i++ {
			if row := b.row(i); !isDeadLetter(row) {
				if err := fn(row); err != nil {
					return err
				}
			}
		}
		return nil
	}
}
