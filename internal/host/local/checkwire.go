package local

import (
	"errors"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/stage"
)

// checkWireTypes returns an error for each edge whose records cannot cross processes. It uses the
// stages of a cluster, which has every edge of an embedded run, and may have more.
func checkWireTypes(g *graph.Graph, o Options) error {
	plan, err := g.PlanScalable(o.Parallelism, nil, o.MaxParallelism)
	if err != nil {
		return err
	}
	var errs []error
	for _, s := range plan.Stages {
		for _, e := range s.Inputs {
			_, err := stage.NewBatchCodec(g, e)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// wireCheck implements Options.CheckWire for one attempt. If it is nil, its methods pass everything
// on unchanged.
type wireCheck struct {
	graph *graph.Graph
	// fail ends the attempt.
	fail func(error)
}

// channels returns the channels of one writer of e in a form that encodes and decodes each batch.
func (c *wireCheck) channels(e graph.CrossEdge, targets []stage.Channel) ([]stage.Channel, error) {
	if c == nil {
		return targets, nil
	}
	codec, err := stage.NewBatchCodec(c.graph, e)
	if err != nil {
		return nil, err
	}
	trip := &roundTrip{codec: codec, fail: c.fail}
	checked := make([]stage.Channel, len(targets))
	for i, t := range targets {
		checked[i] = checkedChannel{t, trip}
	}
	return checked, nil
}

// roundTrip is what the channels of one writer share.
type roundTrip struct {
	codec stage.BatchCodec
	buf   []byte
	fail  func(error)
	// failed is true if a batch is missing. Nothing may follow it, or a checkpoint could complete
	// without its records.
	failed bool
}

func (t *roundTrip) copy(b stage.Batch) (_ stage.Batch, err error) {
	defer b.Recycle()
	if t.buf, err = t.codec.Append(t.buf[:0], b); err != nil {
		return nil, err
	}
	return t.codec.Decode(t.buf)
}

type checkedChannel struct {
	stage.Channel
	trip *roundTrip
}

func (c checkedChannel) Push(e stage.Element) {
	if c.trip.failed {
		return
	}
	if e.Kind == stage.Data {
		var err error
		if e.Batch, err = c.trip.copy(e.Batch); err != nil {
			c.trip.failed = true
			c.trip.fail(connector.Fatal(err))
			return
		}
	}
	c.Channel.Push(e)
}

// event encodes and decodes an event of a source. If that fails, it ends the attempt and returns
// false.
func (c *wireCheck) event(source *graph.Node, event any) (_ any, ok bool) {
	if c == nil {
		return event, true
	}
	data, err := stage.EncodeEvent(source, event)
	if err == nil {
		event, err = stage.DecodeEvent(source, data)
	}
	if err != nil {
		c.fail(err)
	}
	return event, err == nil
}

// links changes the links so that they encode and decode the events of sources, and returns them.
func (c *wireCheck) links(links master.Links, stages map[string]*graph.Stage) master.Links {
	if c != nil {
		for id, link := range links {
			links[id] = checkedLink{link, c, stages[id.Stage].Head()}
		}
	}
	return links
}

type checkedLink struct {
	master.Link
	check  *wireCheck
	source *graph.Node
}

func (l checkedLink) PostEvent(e stage.SourceEvent) {
	ok := true
	if e.Splits == nil && !e.NoMoreSplits && !e.FirstSplitsAssigned {
		e.Custom, ok = l.check.event(l.source, e.Custom)
	}
	if ok {
		l.Link.PostEvent(e)
	}
}
