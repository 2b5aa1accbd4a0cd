package endpoint

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/contract/misuse"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Source is the stage.SourceFactory of a connector.Source.
type Source struct {
	splitSource
	connector interface{ Bounded() bool }
	records   *erased.Type
	strategy  *splittime.Strategy
	newReader func(c connector.ReaderContext, limit int) (*reader, error)
	// emitsRows is true for the result of NewRowSource.
	emitsRows bool
}

// reader is a connector.Reader and its connector.Output without the type of the records.
type reader struct {
	untypedReader
	output
	poll func() (connector.Status, error)
	// vals and times point to those fields of the output.
	vals  *erased.Slice
	times *[]int64
}

type untypedReader interface {
	Start() error
	NoMoreSplits() error
	HandleEvent(event any) error
	CheckpointComplete(checkpoint int64) error
	PauseSplits(pause, resume []string) error
	Close() error
}

type output interface {
	Reset()
	Limit(n int)
	misuse.Output
	Position(i int) string
	OpenedSplits() []string
	FinishedSplits() []string
}

// NewSource returns the factory of a source. strategy is for records of the type T.
//
//go:noinline
func NewSource[T any, S connector.Split, E any](src connector.Source[T, S, E], strategy *splittime.Strategy) *Source {
	records := erased.Of[T]()
	return &Source{
		splitSource: &enumeration[S, E]{src}, connector: src, records: records,
		strategy: strategy,
		newReader: func(c connector.ReaderContext, limit int) (*reader, error) {
			r, err := src.NewReader(c)
			out := connector.NewOutput[T](limit)
			return &reader{r, out, func() (connector.Status, error) { return r.Poll(out) }, records.SliceVariable(&out.Vals), &out.Times}, err
		},
	}
}

// Records returns the type of the records.
func (s *Source) Records() *erased.Type { return s.records }

// Describe makes n the node of the source. It returns the error of the strategy.
func (s *Source) Describe(n *graph.Node) error {
	n.Role, n.Stateful, n.Body = graph.Source, true, s
	n.Decimals = s.decimals()
	describeStrategy(n, s.strategy, s.Bounded())
	n.Options["bounded"] = fmt.Sprint(s.Bounded())
	return s.strategy.Err
}

// ReplaysRows reports whether the readers describe their upserts with a jobcontext.RowBatch. It goes by the codec of the
// splits, which a source that wraps another source passes on.
func (s *Source) ReplaysRows() bool {
	c, ok := s.splitCodec().(interface{ ReplaysRows() bool })
	return ok && c.ReplaysRows()
}

// decimals returns graph.Node.Decimals. It goes by the type of the records, because any source may wrap that of Kafka.
func (s *Source) decimals() *graph.Decimals {
	t := s.records.Reflect
	isUpsert := t.PkgPath() == reflect.TypeFor[connector.Status]().PkgPath() && strings.HasPrefix(t.Name(), "Upsert[")
	if !isUpsert && !s.emitsRows {
		return nil
	}
	return &graph.Decimals{Fields: s.decimalFields}
}

// decimalFields is graph.Decimals.Fields.
func (s *Source) decimalFields() []string {
	if c, ok := s.splitCodec().(interface{ DecimalFields() []string }); ok {
		return c.DecimalFields()
	}
	return nil
}

// NewOperator implements stage.Factory.
func (s *Source) NewOperator() stage.Operator {
	return &sourceOp{Base: operator.Base{Main: stage.NewEmitter(s.records)}, factory: s, strategy: s.strategy}
}

// Bounded implements stage.SourceFactory.
func (s *Source) Bounded() bool { return s.connector.Bounded() }

// Connector implements graph.ConnectorFactory.
func (s *Source) Connector() any { return s.connector }

// ReassignSplits implements stage.SourceFactory.
func (s *Source) ReassignSplits() bool { return s.abilities().ReassignSplits() }

func (s *Source) abilities() ability.Set { return ability.Of(s.connector) }

// CheckRestore implements stage.RestoreChecker.
func (s *Source) CheckRestore(op *snapshot.Operator) error {
	if err := s.checkStored(op); err != nil {
		return fmt.Errorf("operator %q: %w", op.ID, err)
	}
	return nil
}
