package lock_test

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
)

func TestCheckNamesTheMissingOption(t *testing.T) {
	t.Parallel()

	type (
		before struct{ Sum int64 }
		after  struct{ Sum, Count int64 }
	)

	for _, tt := range []struct {
		name string
		head schema.Version
		want string
	}{
		{"room", 1, "raise its version to 2"},
		{"prices.value", 1, "raise its version to 2"},
		{"room.vote", 1, "the option node.MessageSteps(schema.Lens(1, "},
		{"room.reply", 1, "the option node.MessageSteps(schema.Lens(1, "},
		{"room.vote.reply", 1, "the option node.ReplySteps(schema.Lens(1, "},
		{"room.vote.reply", 2, "option node.ReplySteps by schema.Lens(2, "},
	} {
		f, err := (&lock.File{}).Freeze(lock.Release{Number: "1.0.0", Schemas: []schema.Schema{schema.MustDefine[before](tt.name, tt.head)}})
		if err != nil {
			t.Fatal(err)
		}

		if err := f.Check("1.0.1", schema.MustDefine[after](tt.name, tt.head)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("Check() of %s = %v, want an error with %q", tt.name, err, tt.want)
		}
	}
}
