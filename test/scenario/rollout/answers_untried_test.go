//go:build scenarios

package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

func TestVerdictNamesNewHandlersThatNeverRan(t *testing.T) {
	t.Parallel()

	type lobby struct{ Here node.Members }

	synctest.Test(t, func(t *testing.T) {
		b := openBank(t, 100, oldBank())

		cfg := gated("1.1.0", newBank("", node.On("used", ignore[newAccount, ticket]), node.On("hidden", ignore[newAccount, contents])))
		cfg.Kinds = append(cfg.Kinds, node.NewKind(schema.MustDefine[lobby]("lobby", 1), node.On("enter", ignore[lobby, ticket]),
			node.Presence(func(l *lobby) *node.Members { return &l.Here }, time.Second, nil)))
		cfg.Rollout = node.RolloutPolicy{Gates: []string{"errors"}, Stages: []int{100}}
		next := b.Launch(cfg)

		var ro admin.Rollout

		b.Eventually(func() (err error) {
			b.checkAll(b.old)

			ro, err = b.Admin().Rollout(t.Context(), 1)
			if err != nil || ro.Phase != admin.Baking {
				return fmt.Errorf("rollout is %s: %w", ro.Phase, err)
			}

			_, err = node.Call[struct{}](t.Context(), next.Node, "account/1", ticket{})

			return err
		})

		b.Eventually(func() (err error) {
			b.checkAll(b.old)

			const want = "none succeeds less often; 2 new handlers never ran: account.hidden, lobby.enter"

			ro, err = b.Admin().Rollout(t.Context(), 1)
			if err == nil && (len(ro.Opinions) == 0 || ro.Opinions[0].Verdict != "pass" || !strings.HasSuffix(ro.Opinions[0].Why, want)) {
				err = fmt.Errorf("the gates say %+v, want a pass with %q", ro.Opinions, want)
			}

			return err
		})
	})
}
