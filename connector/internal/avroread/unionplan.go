package avroread

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/avro"
)

// unionPlan is a type of a schema whose unions need a choice; see unionwrite.go. All uses of a record share one plan.
type unionPlan struct {
	node *avro.SchemaNode
	name string
	// parts has the types of the fields, the branches, or the type of the items.
	parts []*unionPlan
	// containers has the branches of a union that are records or maps. With several of them, the union needs a choice.
	containers []*unionPlan
	// leadsToChoice is true if the type or one of its parts, at any depth, needs a choice.
	leadsToChoice bool

	// alone returns a schema of only this type, to try a value.
	alone func() (*avro.Schema, error)
	// structs maps a reflect.Type to its *structPlan.
	structs                   sync.Map
	warnedOfTie, warnedOfLoss atomic.Bool
}

// newUnionPlan returns nil if no union of s needs a choice.
func newUnionPlan(s *avro.Schema) *unionPlan {
	b := unionPlanner{records: map[string]*unionPlan{}, namespaces: map[*unionPlan]string{}}
	root := b.add(s.Root(), "")
	for p, namespace := range b.namespaces {
		for i, part := range p.parts {
			p.parts[i] = b.definition(part, namespace)
			if n := p.parts[i].node; p.isUnion() && (isRecord(n) || n.Type == "map") {
				p.containers = append(p.containers, p.parts[i])
			}
		}
		p.leadsToChoice = len(p.containers) > 1
	}
	for changed := true; changed; { // One pass does not suffice, because records can refer to each other.
		changed = false
		for p := range b.namespaces {
			if !p.leadsToChoice && slices.ContainsFunc(p.parts, func(part *unionPlan) bool { return part.leadsToChoice }) {
				p.leadsToChoice, changed = true, true
			}
		}
	}
	if !root.leadsToChoice {
		return nil
	}
	return root
}

func (p *unionPlan) isUnion() bool { return p.node.Branches != nil }

type unionPlanner struct {
	records map[string]*unionPlan
	// namespaces has every plan, with the namespace in which its parts refer to names.
	namespaces map[*unionPlan]string
}

func (b unionPlanner) add(n *avro.SchemaNode, namespace string) *unionPlan {
	p := &unionPlan{node: n, name: fullName(n)}
	p.alone = sync.OnceValues(func() (*avro.Schema, error) {
		s, err := n.Schema(avro.WithLaxNames(nil))
		if err != nil {
			return nil, err
		}
		return convertingEpochs(s, anyType)
	})
	if isRecord(n) {
		b.records[p.name] = p
		namespace = namespaceOf(p.name)
	}
	b.namespaces[p] = namespace
	for i := range n.Fields {
		p.parts = append(p.parts, b.add(&n.Fields[i].Type, namespace))
	}
	for i := range n.Branches {
		p.parts = append(p.parts, b.add(&n.Branches[i], namespace))
	}
	if items := cmp.Or(n.Items, n.Values); items != nil {
		p.parts = append(p.parts, b.add(items, namespace))
	}
	return p
}

// definition returns the record to which p refers, or p itself.
func (b unionPlanner) definition(p *unionPlan, namespace string) *unionPlan {
	kind := p.node.Type
	if p.isUnion() || isPrimitive(kind) || isComplex(kind) {
		return p
	}
	return cmp.Or(b.records[qualify(kind, namespace)], b.records[kind], p)
}
