package membership

import (
	"fmt"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// flagUnencodable adds a flag if the member's profile reports processes whose state cannot be encoded.
func (m *Member) flagUnencodable(p ownership.Profile) {
	if p.Unencodable == 0 {
		return
	}

	m.Flags = append(m.Flags, Flag{Code: Unencodable, Text: fmt.Sprintf(
		"the state of %d of its processes, such as %q, cannot be encoded and will not survive a stop: "+
			"remove the cycle or shrink the state; the node's log names the field", p.Unencodable, p.UnencodableExample)})
}
