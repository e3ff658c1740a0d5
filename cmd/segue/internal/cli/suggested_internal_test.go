package cli

import (
	"bytes"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// suggestedCommands returns those of the dashboard's templates and of the remedies for faults.
func suggestedCommands(t *testing.T) []string {
	t.Helper()

	templates, _ := filepath.Glob("../../../../internal/dashboard/assets/*.html")
	if len(templates) == 0 {
		t.Fatal("the dashboard has no templates")
	}

	list := []string{phrase.TroubleCommand}

	for _, name := range templates {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}

		for _, m := range regexp.MustCompile(`<code[^>]*>(segue [^<]*)</code>`).FindAllStringSubmatch(string(text), -1) {
			command := strings.NewReplacer("{{$.Revision}}", "2", "{{$to}}", "1.0.1", "KIND/PREFIX", "campaign/m", " --follow", " --follow=false").Replace(m[1])
			list = append(list, regexp.MustCompile(`\{\{.*\}\}`).ReplaceAllString(command, "campaign/misfit"))
		}
	}

	for _, fault := range []admin.FaultType{admin.FaultPoisoned, admin.FaultMailboxFull, admin.FaultDeadLetters} {
		_, command := phrase.Remedy(fault, "campaign/misfit")
		list = append(list, command)
	}

	return list
}

func TestSuggestedCommandsAreValid(t *testing.T) {
	t.Parallel()

	srv := httptest.NewServer(httpapi.Admin(apitest.New(apitest.Example(time.Now())), httpapi.Options{}))
	defer srv.Close()

	for _, command := range suggestedCommands(t) {
		var out bytes.Buffer

		a := newApp()
		a.Out = &out
		a.Err = &out
		a.OutTTY = false
		a.ErrTTY = false
		a.Getenv = func(name string) string { return map[string]string{"SEGUE_ADDR": srv.URL}[name] }

		// A confirmation is the only thing that a suggestion may leave out.
		if a.run(t.Context(), strings.Fields(command)[1:]) == exitUsage && !strings.Contains(out.String(), "--yes") {
			t.Errorf("%s: %s", command, &out)
		}
	}
}
