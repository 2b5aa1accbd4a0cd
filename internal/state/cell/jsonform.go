package cell

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file applies the snapshot.JSONForm of a job to its states.

// SetJSONForm selects the form of the states that are about to be declared. The default is the exact form.
func (r *Registry) SetJSONForm(form snapshot.JSONForm) { r.form = form }

// JSONForm returns the argument of SetJSONForm.
func (r *Registry) JSONForm() snapshot.JSONForm { return r.form }

// DependsOnJSONForm reports whether another form could change how a declared state is stored or migrated.
func (r *Registry) DependsOnJSONForm() bool { return r.dependsOnForm }

// JSONTypes returns the types that the declared states store as JSON because of the form.
func (r *Registry) JSONTypes() []reflect.Type { return r.jsonTypes }

// StoredCodec returns the codec that the declared states use in place of c, which may be nil.
func (r *Registry) StoredCodec(c *anycodec.Codec) *anycodec.Codec {
	if c != nil && slices.Contains(r.jsonTypes, c.Values) {
		return c.InJSON()
	}
	return c
}

// DeclareAggregator returns an agg.Aggregator of the same types as a, which stores its records in the form of r.
// An aggregator of the user keeps the exact form inside, because a restore may be unable to reach those records.
func (r *Registry) DeclareAggregator(a accschema.Aggregator) any {
	if a == nil || !accschema.Of(a).ReplacesJSON() {
		return a
	}
	r.dependsOnForm = true
	if r.form != snapshot.FormJSON {
		return a
	}
	return anycodec.Recode(a, func(c *anycodec.Codec) *anycodec.Codec {
		c = c.InJSON()
		r.noteCodec(c)
		return c
	})
}

// noteCodec updates the results of DependsOnJSONForm and JSONTypes. c may be nil.
func (r *Registry) noteCodec(c *anycodec.Codec) {
	r.dependsOnForm = r.dependsOnForm || c.InJSON() != c
	if c != nil && c.Exact != nil {
		r.jsonTypes = append(r.jsonTypes, c.Values)
	}
}

// inJSONForm returns the representation that choose gives a type in the form of r.
func (r *Registry) inJSONForm(typ *anycodec.Type, o Options, choose func(*anycodec.Type, Options) (Representation, error)) (Representation, error) {
	typ = r.shared(typ)
	f, err := choose(typ, o)
	if err != nil || o.Codec == anycodec.Rows || o.keepsExact {
		return f, err
	}
	r.noteCodec(f.Codec)
	for _, m := range o.Migrations {
		r.noteCodec(m.reprIn(m.keyed).Codec)
	}
	if r.form != snapshot.FormJSON {
		return f, nil
	}
	o.Codec = o.Codec.InJSON()
	o.Migrations = o.Migrations.inJSON()
	// JSON cannot tell two JSON types of a migration chain apart. Such a state keeps the exact form.
	if inJSON, err := choose(typ.InJSON(), o); err == nil {
		f = inJSON
		f.migratesInJSON = true
		r.noteCodec(f.Codec)
	}
	return f, nil
}

// inJSON is the same chain for old types that a job with snapshot.FormJSON has stored.
func (ms Migrations) inJSON() (chain Migrations) {
	for _, m := range ms {
		own := *m
		own.Old = m.Old.InJSON()
		own.Codec = m.Codec.InJSON()
		chain = append(chain, &own)
	}
	return chain
}

// replacesExact reports whether the values are stored as JSON because of the job's form.
func (f *Representation) replacesExact() bool { return f.Codec != nil && f.Codec.Exact != nil }
