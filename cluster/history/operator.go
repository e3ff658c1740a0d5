package history

import (
	"strings"

	"github.com/segue-cluster/segue/cluster/ownership"
)

// operatorPrefix begins the type of each event that records an operator's request.
const operatorPrefix = "operator."

// Operator returns the command that yields an event of type operator.OPERATION and changes
// nothing. It is a note of version 0, which no version of Segue stores; those before 0.3.0 derive
// no event from it.
func Operator(operation, text string) ownership.Command {
	return ownership.Note{Revision: ownership.ClusterNotes, Key: operatorPrefix + operation, Value: text}.Command()
}

func (n *note) operator(c ownership.RolloutAdvance) {
	if c.Revision == ownership.ClusterNotes && c.Stage == 0 && strings.HasPrefix(c.Request, operatorPrefix) {
		n.Type, n.Text = Type(c.Request), c.Message
	}
}
