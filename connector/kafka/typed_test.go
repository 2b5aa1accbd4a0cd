package kafka

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
)

// The engine and package splitreader find these interfaces only by type assertions.
var (
	_ splitreader.Pauser                 = (*typedFetcher[string])(nil)
	_ splitreader.CatchUpReporter[Split] = (*typedFetcher[string])(nil)
	_ connector.CatchUpReporter          = (*typedReader[string])(nil)
	_ connector.LoadReporter             = (*typedReader[string])(nil)
	_ connector.CompletionListener       = (*typedLogWriter[string])(nil)
)
