package schema_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
)

func TestAdviceForANewKeyType(t *testing.T) {
	t.Parallel()

	type (
		seat   struct{ Taken bool }
		before struct{ Seats map[int]seat }
		after  struct{ Seats map[string]seat }
	)

	_, err := schema.Define[after]("hall", 2, schema.Was[before](1), schema.Lens(1, "Seats have names."))
	if err == nil || !strings.Contains(err.Error(), "schema.Convert") {
		t.Errorf("Define() = %v, want advice to convert the field", err)
	}
}
