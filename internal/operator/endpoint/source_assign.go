package endpoint

// polledOrigin is the stage.Origin of the records that a source passes on.
type polledOrigin struct {
	// output is the connector.Output of the last poll.
	output output
	// passed is the number of records of the poll that earlier batches have held.
	passed int
	// kept holds the index in output of each record that was not diverted. It is empty if the source
	// does not divert.
	kept []int
}

func (p *polledOrigin) Locate(i int) (split, position string) {
	i += p.passed
	if len(p.kept) > 0 {
		i = p.kept[i]
	}
	return p.output.SplitID(), p.output.Position(i)
}

// assignTimes gives the polled records their event times, and puts those that are not diverted into
// o.rest.
func (o *sourceOp) assignTimes() (err error) {
	o.origin = polledOrigin{output: o.reader.output, kept: o.origin.kept[:0]}
	o.rest.Vals = *o.reader.vals
	o.rest.Times = *o.reader.times
	o.rest.Origin = &o.origin
	stamper := stamper{op: &o.Base, strategy: o.factory.strategy, source: &o.sourceTimes}
	o.origin.kept, err = stamper.stamp(&o.rest, o.origin.kept)
	return err
}
