package rest

// The documents in this file are Weir's own, and follow the conventions of Report.

// Sample is the response of GET /weir/sample. The request watches the edge (parameter edge) until the
// given number of records (parameter records: default 20, at most 200) has passed and 500 ms are
// over, but at most for the given time (parameter wait: default 2,000 ms, at most 10,000 ms). It
// returns a uniform random sample of those records, in the order in which they passed. If another
// client is sampling the edge, the request first waits for its turn, also at most for that time.
type Sample struct {
	Edge string `json:"edge"`
	// Type is the Go type of the first record, and is empty if there is no record.
	Type    string         `json:"type"`
	Records []SampleRecord `json:"records"`
}

// SampleRecord is a record that has passed an edge.
type SampleRecord struct {
	// Subtask is the subtask that emitted the record.
	Subtask   int    `json:"subtask"`
	EventTime *int64 `json:"event-time,omitempty"`
	// Text is the record in a form like JSON, cut to 2 KiB if Truncated is true.
	Text      string `json:"text"`
	Truncated bool   `json:"truncated"`
}

// Profile is the response of GET /weir/profile. The request takes a CPU profile of the process for
// the given time (parameter duration: default 5,000 ms, at most 30,000 ms).
type Profile struct {
	// Duration is shorter than requested if the job has ended in the meantime.
	Duration int64 `json:"duration"`
	// Operators has the operators that used the CPU, the one that used the most first.
	Operators []OperatorProfile `json:"operators"`
	// Other holds the samples of no operator, such as those of the garbage collector.
	Other Frame `json:"other"`
}

// OperatorProfile holds the samples of one operator, without those of the operators after it.
type OperatorProfile struct {
	Operator string `json:"operator"`
	Root     Frame  `json:"root"`
}

// Frame is a node of a flame graph.
type Frame struct {
	// Name is the function.
	Name string `json:"name"`
	// Value is the CPU time of the function, including that of its children.
	Value    int64   `json:"value"`
	Children []Frame `json:"children"`
}

// Rows is the response of GET /weir/state/{operator}/rows.
type Rows struct {
	Rows []Row `json:"rows"`
	// Next is the cursor of the next page. It is empty on the last page.
	Next string `json:"next,omitempty"`
}

// Row is a row of a served table.
type Row struct {
	Key   any `json:"key"`
	Value any `json:"value"`
}

// KeyState is the response of GET /weir/state/{operator}.
type KeyState struct {
	// Found is true if States is not empty.
	Found bool `json:"found"`
	// States has the value of each requested state in which the key has one.
	States map[string]any `json:"states"`
}
