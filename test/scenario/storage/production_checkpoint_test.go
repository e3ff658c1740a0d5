//go:build scenarios

package storage_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// Every node's status names a peer that could not write its checkpoint, but only if a stop would write one.
func TestUnwritableCheckpointIsReported(t *testing.T) {
	t.Parallel()

	for flags, warns := range map[string]bool{
		memoryFlags:                         true,
		memoryFlags + " --checkpoint=false": false,
		"--production --durability async":   false,
	} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := open(t, setup{machines: "abc", flags: flags})
				victim := s.Node(2)

				expect := func(warning bool) {
					t.Helper()
					s.Advance(15 * time.Second)

					status := s.status()
					reasons := strings.Join(status.Reasons, "; ")
					named := strings.Contains(reasons, "checkpoint could not be written") && strings.Contains(reasons, victim.Name().String())

					if named != warning || (status.Health != admin.Healthy) != warning {
						t.Errorf("the status is %s, %q; want a warning: %t", status.Health, reasons, warning)
					}

					if got := gauge(t, victim, "segue_checkpoint_at_risk"); (got == 1) != warning {
						t.Errorf("segue_checkpoint_at_risk is %v; want a warning: %t", got, warning)
					}
				}

				expect(false)

				obstacle := filepath.Join(s.configs[victim].DataDir, "write-probe") // unlike a file mode, this also stops root
				synctest.Wait()
				must(t, os.MkdirAll(filepath.Join(obstacle, "full"), 0o700))
				expect(warns)
				must(t, os.RemoveAll(obstacle))
				expect(false)
			})
		})
	}
}

// The estimate includes mirrors, whether they hold whole records or merge deltas, and follows the growth of the state.
func TestCheckpointEstimateIncludesMirrors(t *testing.T) {
	t.Parallel()

	type (
		plain     struct{ Pages []string }
		sectioned struct{ Pages section.Map[int, string] }
	)

	const pageBytes = 20_000

	page := strings.Repeat("x", pageBytes)

	for name, kind := range map[string]node.Kind{
		"plain": node.NewKind(schema.MustDefine[plain]("book", 1), node.On("add", func(_ *node.Turn, b *plain, _ struct{}) (counter, error) {
			b.Pages = append(b.Pages, page)

			return counter{}, nil
		})),
		"sectioned": node.NewKind(schema.MustDefine[sectioned]("book", 1), node.On("add", func(_ *node.Turn, b *sectioned, _ struct{}) (counter, error) {
			b.Pages.Set(b.Pages.Len(), page)

			return counter{}, nil
		})),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := openEmpty(t, setup{machines: "abc", flags: memoryFlags, extra: []node.Kind{kind}})
				pages := 0

				for _, more := range []int{1, 4} {
					for i := range more * keys {
						_, err := s.call("book", i%keys, "add")
						must(t, err)
					}

					pages += more * keys

					s.Advance(15 * time.Second)

					sum := 0.0
					for _, n := range s.Nodes() {
						sum += gauge(t, n, "segue_checkpoint_needed_bytes") - float64(checkpoint.Space(0))
					}

					if want := float64(checkpoint.Space(uint64(2*pages*pageBytes)) - checkpoint.Space(0)); sum < 0.95*want || sum > 1.3*want {
						t.Errorf("the nodes estimate %.0f bytes for two copies of %d pages, want about %.0f", sum, pages, want)
					}
				}
			})
		})
	}
}

func (s *prodSite) status() admin.Status {
	status, err := s.Node(0).Admin().Status(s.t.Context())
	must(s.t, err)

	return status
}

func gauge(t *testing.T, n *testcluster.Node, name string) float64 {
	t.Helper()

	_, text := n.Probe(t.Context(), "/metrics")

	m := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("%s does not report %s", n.Name(), name)
	}

	value, err := strconv.ParseFloat(m[1], 64)
	must(t, err)

	return value
}
