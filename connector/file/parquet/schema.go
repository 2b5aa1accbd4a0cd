package parquet

import (
	"fmt"
	"time"

	"github.com/parquet-go/parquet-go/deprecated"
	meta "github.com/parquet-go/parquet-go/format"

	"github.com/weirstream/weir/internal/base/printable"
)

const (
	maxSchemaDepth = 100
	// maxDecimalScale is far above the 76 digits of the widest decimals in use.
	maxDecimalScale = 1000
)

// kind is what the values of a column mean. It is also the name in messages.
type kind string

const (
	kindStruct    kind = "struct"
	kindList      kind = "list"
	kindMap       kind = "map"
	kindVariant   kind = "variant"
	kindNull      kind = "null"
	kindBool      kind = "boolean"
	kindInt       kind = "integer"
	kindUint      kind = "unsigned integer"
	kindFloat     kind = "floating-point number"
	kindDecimal   kind = "decimal"
	kindDate      kind = "date"
	kindTime      kind = "time"
	kindDuration  kind = "duration"
	kindTimestamp kind = "timestamp"
	kindInt96     kind = "INT96 timestamp"
	kindInterval  kind = "interval"
	kindString    kind = "string"
	kindJSON      kind = "JSON"
	kindBinary    kind = "binary"
	kindFixed     kind = "fixed-length binary"
	kindUUID      kind = "UUID"
)

// node is a column or a group of columns.
type node struct {
	name       string
	parent     *node
	children   []*node
	repetition meta.FieldRepetitionType
	kind       kind
	// def and rep are the definition and repetition levels of a value that is present.
	def, rep int

	leaf      bool
	index     int // among the leaves
	physical  meta.Type
	width     int           // of a value in bytes; 0 if it varies
	unit      time.Duration // of a time, duration or timestamp
	scale     int
	precision int
}

func (n *node) path() string {
	if n.parent == nil || n.parent.parent == nil {
		return n.name
	}
	return n.parent.path() + "." + n.name
}

// wrap names the column in an error.
func (n *node) wrap(err error) error {
	if err == nil || n.parent == nil {
		return err
	}
	return fmt.Errorf("column %s: %w", printable.Excerpt(n.path()), err)
}

// repeatedChild returns the only child of a group if it is repeated, or else nil.
func (n *node) repeatedChild() *node {
	if n.parent == nil || len(n.children) != 1 || n.children[0].repetition != meta.Repeated {
		return nil
	}
	return n.children[0]
}

// parseSchema builds the tree that the footer lists in depth-first order.
func parseSchema(footer *meta.FileMetaData) (*node, error) {
	p := schemaParser{rest: footer.Schema}
	root, err := p.parse(nil, 0)
	if err != nil {
		return nil, err
	}
	for i := range footer.RowGroups {
		if g := &footer.RowGroups[i]; g.NumRows > 0 && len(g.Columns) != len(p.leaves) {
			return nil, corrupt("row group %d has %d columns and the schema has %d", i, len(g.Columns), len(p.leaves))
		}
	}
	markDurations(footer, p.leaves)
	return root, nil
}

type schemaParser struct {
	rest   []meta.SchemaElement
	leaves []*node
}

func (p *schemaParser) parse(parent *node, depth int) (*node, error) {
	if len(p.rest) == 0 {
		return nil, corrupt("its schema is incomplete")
	}
	if depth > maxSchemaDepth {
		return nil, fmt.Errorf("its schema is nested deeper than the limit of %d levels", maxSchemaDepth)
	}
	e := &p.rest[0]
	p.rest = p.rest[1:]
	n := &node{name: e.Name, parent: parent, kind: kindStruct, repetition: meta.Required}
	if parent != nil {
		n.kind = groupKind(e)
		n.def = parent.def
		n.rep = parent.rep
		if r := e.RepetitionType; r.Valid && r.V != meta.Required {
			n.repetition = r.V
			n.def++
		}
		if n.repetition == meta.Repeated {
			n.rep++
		}
		if e.Type.Valid && e.NumChildren.V == 0 {
			n.leaf, n.index = true, len(p.leaves)
			p.leaves = append(p.leaves, n)
			n.setPhysical(e)
			n.setConverted(e)
			n.setLogical(e)
		}
	}
	for range e.NumChildren.V {
		child, err := p.parse(n, depth+1)
		if err != nil {
			return nil, err
		}
		n.children = append(n.children, child)
	}
	return n, nil
}

func groupKind(e *meta.SchemaElement) kind {
	switch e.LogicalType.Value.(type) {
	case *meta.ListType:
		return kindList
	case *meta.MapType:
		return kindMap
	case *meta.VariantType:
		return kindVariant
	}
	switch c := e.ConvertedType; {
	case c.Valid && c.V == deprecated.List:
		return kindList
	case c.Valid && (c.V == deprecated.Map || c.V == deprecated.MapKeyValue):
		return kindMap
	}
	return kindStruct
}

func (n *node) setPhysical(e *meta.SchemaElement) {
	n.physical = e.Type.V
	switch n.physical {
	case meta.Boolean:
		n.kind, n.width = kindBool, 1
	case meta.Int32:
		n.kind, n.width = kindInt, 4
	case meta.Int64:
		n.kind, n.width = kindInt, 8
	case meta.Int96:
		n.kind, n.width = kindInt96, 12
	case meta.Float:
		n.kind, n.width = kindFloat, 4
	case meta.Double:
		n.kind, n.width = kindFloat, 8
	case meta.ByteArray:
		n.kind = kindBinary
	case meta.FixedLenByteArray:
		n.kind, n.width = kindFixed, int(e.TypeLength.V)
	}
}

// setConverted applies the annotation of older writers.
func (n *node) setConverted(e *meta.SchemaElement) {
	if !e.ConvertedType.Valid {
		return
	}
	switch e.ConvertedType.V {
	case deprecated.UTF8, deprecated.Enum:
		n.kind = kindString
	case deprecated.Json:
		n.kind = kindJSON
	case deprecated.Decimal:
		n.kind = kindDecimal
		n.scale = int(e.Scale.V)
		n.precision = int(e.Precision.V)
	case deprecated.Date:
		n.kind = kindDate
	case deprecated.TimeMillis:
		n.kind, n.unit = kindTime, time.Millisecond
	case deprecated.TimeMicros:
		n.kind, n.unit = kindTime, time.Microsecond
	case deprecated.TimestampMillis:
		n.kind, n.unit = kindTimestamp, time.Millisecond
	case deprecated.TimestampMicros:
		n.kind, n.unit = kindTimestamp, time.Microsecond
	case deprecated.Uint8, deprecated.Uint16, deprecated.Uint32, deprecated.Uint64:
		n.kind = kindUint
	case deprecated.Interval:
		n.kind = kindInterval
	}
}

func (n *node) setLogical(e *meta.SchemaElement) {
	switch t := e.LogicalType.Value.(type) {
	case *meta.StringType, *meta.EnumType:
		n.kind = kindString
	case *meta.JsonType:
		n.kind = kindJSON
	case *meta.DecimalType:
		n.kind = kindDecimal
		n.scale = int(t.Scale)
		n.precision = int(t.Precision)
	case *meta.DateType:
		n.kind = kindDate
	case *meta.TimeType:
		n.kind, n.unit = kindTime, unitOf(t.Unit)
	case *meta.TimestampType:
		n.kind, n.unit = kindTimestamp, unitOf(t.Unit)
	case *meta.IntType:
		n.kind = kindUint
		if t.IsSigned {
			n.kind = kindInt
		}
	case *meta.UUIDType:
		n.kind = kindUUID
	case *meta.Float16Type:
		n.kind = kindFloat
	case *meta.NullType:
		n.kind = kindNull
	}
}

func unitOf(u meta.TimeUnit) time.Duration {
	switch u.Value.(type) {
	case *meta.MilliSeconds:
		return time.Millisecond
	case *meta.MicroSeconds:
		return time.Microsecond
	case *meta.NanoSeconds:
		return time.Nanosecond
	}
	return 0
}

func (n *node) storedAsInteger() bool { return n.physical == meta.Int32 || n.physical == meta.Int64 }

// valid reports whether a leaf's physical type can hold its logical type.
func (n *node) valid() bool {
	fixed := n.physical == meta.FixedLenByteArray
	if n.physical < meta.Boolean || n.physical > meta.FixedLenByteArray || fixed && n.width <= 0 {
		return false
	}
	binary := fixed || n.physical == meta.ByteArray
	switch n.kind {
	case kindInt, kindUint, kindDate:
		return n.storedAsInteger()
	case kindTime, kindTimestamp:
		return n.storedAsInteger() && n.unit > 0
	case kindDecimal:
		return (binary || n.storedAsInteger()) && n.scale >= 0 && n.scale <= maxDecimalScale
	case kindFloat:
		return n.physical == meta.Float || n.physical == meta.Double || n.width == 2
	case kindString, kindJSON:
		return binary
	case kindUUID:
		return n.width == 16
	case kindInterval:
		return fixed && n.width == 12
	}
	return true
}
