package redact_test

import (
	"bytes"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/redact"
)

func TestStateWithoutFieldsIsRedacted(t *testing.T) {
	t.Parallel()

	s := schema.MustDefine[string]("note", 1)

	state, err := s.Encode(new("confidential"))
	if err != nil {
		t.Fatal(err)
	}

	got, kept, err := redact.State(s, state)
	if err != nil || len(kept) != 0 || len(got) != len(state) || bytes.Equal(got, state) {
		t.Errorf("State(%q) = %q, %q, %v, want another text of that length", state, got, kept, err)
	}
}
