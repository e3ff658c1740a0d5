package seguemap_test

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	userV1 struct{ Visits, Legacy int }
	userV2 struct{ Views, Points int }
)

var (
	usersV1 = seguemap.MustDefine[userV1]("users", 1)
	usersV2 = seguemap.MustDefine[userV2]("users", 2, schema.Lens(1, "Replace Legacy with Points.",
		schema.Rename("Visits", "Views"), schema.Drop("Legacy", 0), schema.Add("Points", 0)))
)

func TestUpdatesFromBothReleasesLoseNoField(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		old, next := start(c, "1.0.0", usersV1), start(c, "1.1.0", usersV2)
		stop, result := make(chan struct{}), make(chan int)

		go func() {
			for rounds := 1; ; rounds++ {
				var wg sync.WaitGroup
				for range 2 {
					wg.Go(func() { update(t, old, "k", func(u *userV1) { u.Visits++; u.Legacy++ }) })
					wg.Go(func() { update(t, next, "k", func(u *userV2) { u.Views++; u.Points++ }) })
				}

				wg.Wait()

				select {
				case <-stop:
					result <- rounds
					return
				case <-time.After(20 * time.Millisecond):
				}
			}
		}()

		c.Advance(time.Second / 4)
		c.Rollout("1.1.0")
		c.Advance(time.Second / 4)
		c.Undo()
		c.Advance(time.Second / 4)
		close(stop)

		n := 2 * <-result
		wantEntries(t, old, map[string]userV1{"k": {Visits: 2 * n, Legacy: n}})
		wantEntries(t, next, map[string]userV2{"k": {Views: 2 * n, Points: n}})
	})
}

func TestPutDiscardsFieldsOfOtherVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		old, next := start(c, "1.0.0", usersV1), start(c, "1.1.0", usersV2)
		c.Rollout("1.1.0")
		check(t, next.Put(t.Context(), "replaced", userV2{1, 7}))
		check(t, next.Put(t.Context(), "kept", userV2{1, 7}))
		c.Undo()
		check(t, old.Put(t.Context(), "replaced", userV1{Visits: 1}))
		c.Rollout("1.1.0")
		wantEntries(t, next, map[string]userV2{"replaced": {1, 0}, "kept": {1, 7}})
	})
}

func TestTypedStepAfterOlderStepsWereDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		old := start(c, "1.0.0", seguemap.MustDefine[int]("ids", 4))
		next := start(c, "1.1.0", seguemap.MustDefine[string]("ids", 5, schema.Typed(4, "Store text.",
			func(_ *schema.Ctx, n int) (string, error) { return strconv.Itoa(n), nil },
			func(_ *schema.Ctx, s string) (int, error) { return strconv.Atoi(s) })))
		check(t, next.Put(t.Context(), "k", "007"))

		if next.Put(t.Context(), "k", "seven") == nil {
			t.Error("Put() accepted a value that the owner's release cannot represent")
		}

		c.Rollout("1.1.0")
		wantEntries(t, old, map[string]int{"k": 7})
		wantEntries(t, next, map[string]string{"k": "007"})
	})
}

func TestIncompatibleValuesBlockTheRollout(t *testing.T) {
	up := func(_ *schema.Ctx, u userV1) (userV2, error) { return userV2{Views: u.Visits}, nil }

	for want, d := range map[string]*seguemap.Definition[userV2]{
		"users.value": seguemap.MustDefine[userV2]("users", 1),
		"No return":   seguemap.MustDefine[userV2]("users", 2, schema.OneWay(1, "No return.", up)),
		"Start over":  seguemap.MustDefine[userV2]("users", 2, schema.Was[userV1](1), schema.Restart(1, "Start over.")),
	} {
		synctest.Test(t, func(t *testing.T) {
			c := seguetest.New(t)
			check(t, start(c, "1.0.0", usersV1).Put(t.Context(), "k", userV1{Visits: 1}))
			next := c.Launch(node.Config{Release: "1.1.0", Kinds: []node.Kind{d.Kind()}})
			c.Advance(5 * time.Second)

			if _, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.1.0"}); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("StartRollout() = %v, want a refusal with %q", err, want)
			}

			if v, _, err := d.Open(next.Node).Get(t.Context(), "k"); err == nil && v.Views != 1 {
				t.Errorf("Get() = %v, want an error or the converted value", v)
			}

			if err := d.Open(next.Node).Put(t.Context(), "k", userV2{}); err == nil {
				t.Error("Put() stored a value that the owner's release cannot read")
			}
		})
	}
}

func TestCaptureRedactsValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		check(t, start(c, "1.1.0", usersV2).Put(t.Context(), "k", userV2{1, 2}))

		got, err := c.Admin().Capture(t.Context(), segue.Address{Kind: "users", Key: "k"})
		if err != nil || slices.Contains(got.Kept, "Value") || strings.Contains(string(got.State), "Points") {
			t.Errorf("Capture() = %q, kept %v, %v, want no part of the value", got.State, got.Kept, err)
		}
	})
}

// The lock also pins the map's own types, which users cannot migrate.
func TestLockCoversValues(t *testing.T) {
	text, err := os.ReadFile("testdata/users.lock")
	check(t, err)
	f, err := lock.Parse(string(text))
	check(t, err)
	check(t, f.Check("1.1.0", node.Schemas(usersV2.Kind())...))

	changed := seguemap.MustDefine[userV1]("users", 2, schema.Lens(1, "Add Legacy.", schema.Add("Legacy", 0)))
	if err := f.Check("1.1.0", node.Schemas(changed.Kind())...); !strings.Contains(fmt.Sprint(err), "users.value") {
		t.Errorf("Check() = %v, want a refusal of the changed value type", err)
	}
}

func TestRehearsalChecksValues(t *testing.T) {
	strict := seguemap.MustDefine[userV1]("users", 1, schema.Validate(func(u userV1) error {
		if u.Visits < 0 {
			return errNegative
		}

		return nil
	}))

	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		old, next := start(c, "1.0.0", usersV1), start(c, "1.1.0", usersV2)
		start(c, "1.0.1", strict)
		check(t, old.Put(t.Context(), "old", userV1{-1, 2}, seguemap.TTL(time.Hour)))
		check(t, next.Put(t.Context(), "both", userV2{1, 2}))
		update(t, old, "both", func(u *userV1) { u.Visits++; u.Legacy++ })

		for release, want := range map[string]admin.RehearsalResult{"1.1.0": admin.RehearsalPassed, "1.0.1": admin.RehearsalFailed} {
			if got, err := c.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: release}, nil); err != nil || got.Result != want {
				t.Errorf("Rehearse(%s) = %+v, %v, want %s", release, got, err, want)
			}
		}
	})
}
