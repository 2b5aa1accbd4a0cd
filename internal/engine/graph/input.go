package graph

import "github.com/weirstream/weir/internal/contract/ability"

// Input returns what a source is told to read. For any other node, the result knows nothing.
func (n *Node) Input() ability.Input {
	if source, ok := n.Body.(interface{ Input() ability.Input }); ok {
		return source.Input()
	}
	return ability.InputOf(nil)
}
