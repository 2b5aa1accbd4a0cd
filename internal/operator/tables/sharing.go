package tables

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
)

// Each JoinOn and GroupBy remembers where it has sent each row of its input. That takes 4 or 8 bytes, and the entry
// around them about 35. The operators that remember this for the same rows in the same task therefore share their entries.
//
// An operator after a Filter does not share with those before it, because its field would take room in the entries of
// all rejected rows. On lsm each operator has its own rows on disk, and thus its own store.

// A sender is a logic whose state is the destination of each row of a table. Its output leaves the stage.
type sender interface{ sent() *Table }

func (o *referencesOp) sent() *Table { return o.A }
func (o *groupsOp) sent() *Table     { return o.In }

// openStore is the Open of the kit.
func (k *keyed) openStore(c *stage.Context) error {
	if k.member == nil && c.Tier == nil {
		k.share(c.Neighbors())
	}
	if k.member == nil {
		return k.Keyed.Open(c)
	}
	return k.member.Open(c)
}

// share sets the field member of k and of all neighbors that send the same rows, if there are any.
func (k *keyed) share(neighbors []stage.Operator) {
	source := k.sentKeys()
	if source == nil {
		return
	}
	var senders []*keyed
	var kits []*operator.Keyed
	for _, op := range neighbors {
		if other, ok := op.(*keyed); ok && other.sentKeys() == source {
			senders = append(senders, other)
			kits = append(kits, &other.Keyed)
		}
	}
	if len(senders) < 2 {
		return
	}
	for i, member := range operator.ShareStore(kits) {
		senders[i].member = member
	}
}

// sentKeys returns the Table.keySource of a sender, and nil for other operators.
func (k *keyed) sentKeys() *Table {
	if s, ok := k.logic.(sender); ok {
		return s.sent().keySource()
	}
	return nil
}

// freezeStore is the Snapshot of the kit.
func (k *keyed) freezeStore(b *stage.Barrier) (stage.Part, error) {
	if k.member == nil {
		return k.Keyed.Snapshot(b)
	}
	return k.member.Snapshot()
}
