package schematest

import (
	"bytes"
	"fmt"

	"github.com/segue-cluster/segue/handoff/schema"
)

// residue converts the state b from version i to j and back with residue, as a node does. The state at j must
// equal the given result of the conversion without residue. The round trip must restore b even if steps are lossy.
func (s *suite) residue(b, there []byte, i, j schema.Version) error {
	var r schema.Residue

	c := &schema.Ctx{Residue: &r}

	got, err := s.kind.Migrate(c, b, i, j)
	if err != nil {
		return err
	}

	if !bytes.Equal(got, there) {
		return fmt.Errorf("shortcut %d -> %d: the result differs from that of the steps: %s", i, j, difference(got, there))
	}

	back, err := s.kind.Migrate(c, got, j, i)
	if err != nil {
		return err
	}

	if !bytes.Equal(back, b) {
		return fmt.Errorf("the round trip %d -> %d -> %d with residue changed the value: %s", i, j, i, difference(b, back))
	}

	return nil
}
