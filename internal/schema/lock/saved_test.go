package lock_test

import (
	"os"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/schema/lock"
)

func TestParseAsEditorsSave(t *testing.T) {
	content, err := os.ReadFile("../../../examples/donation/v1.0.0/service/state.lock")
	if err != nil {
		t.Fatal(err)
	}

	text := string(content)

	for _, saved := range []string{"\ufeff" + text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")} {
		if f, err := lock.Parse(saved); err != nil || f.String() != text {
			t.Errorf("Parse(%.20q) = another lock or %v", saved, err)
		}
	}
}
