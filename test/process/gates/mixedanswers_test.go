//go:build e2e

package gates_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/test/canary"
)

// Each version compares its answers with those of the other.
func TestAnswersAreComparedWithThePreviousRelease(t *testing.T) {
	const service = "./test/process/gates/testdata/pure"

	programs := map[string]string{"former": fleettest.Previous(t, service), "current": filepath.Join(fleettest.Build(t, service), "pure")}

	for from, to := range map[string]string{"former": "current", "current": "former"} {
		t.Run(from+" to "+to, func(t *testing.T) {
			c := canary.New(t)
			for name, program := range programs {
				must(t, os.Symlink(program, filepath.Join(c.Dir, name)))
			}

			c.Program = from
			owner := c.Start("1.0.0")
			c.Program = to
			right := c.Start("1.0.1")
			c.Start("1.0.2", "WRONG=1")

			for range 2 {
				_, err := fleet.Post(t.Context(), http.DefaultClient, "http://"+owner.Addrs.Gateway+"/v1/call/account/ada/deposit", `{"Cents": 5}`)
				must(t, err)
			}

			for release, want := range map[string]admin.AnswersVerdict{"1.0.1": admin.AnswersPass, "1.0.2": admin.AnswersFail} {
				var r admin.Rehearsal

				c.Eventually(func() (err error) {
					r, err = right.Admin.Rehearse(t.Context(), admin.RehearsalRequest{To: release}, nil)
					if err == nil && r.Result != admin.RehearsalPassed {
						err = fmt.Errorf("the rehearsal is %s: %q", r.Result, r.Unfinished)
					}

					return err
				})

				if r.Answers.Verdict != want {
					t.Errorf("release %s: %+v, want %s", release, r.Answers, want)
				}
			}
		})
	}
}
