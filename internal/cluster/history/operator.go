package history

import (
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// operatorPrefix begins the type of each event that records an operator's request.
const operatorPrefix = "operator."

// Operator returns the command that yields an event of type operator.OPERATION and changes
// nothing.
func Operator(operation, text string) ownership.Command {
	return notes.Operator.Announce(operation, text)
}

func (n *eventBuilder) operator(c ownership.RolloutAdvance) {
	if operation, text, ok := notes.Operator.Read(c); ok {
		n.Type, n.Text = Type(operatorPrefix+operation), text
	}
}
