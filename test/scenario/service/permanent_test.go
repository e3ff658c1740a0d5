//go:build scenarios

package service_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

func TestPermanentErrorsReturnAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const invalid = "a\xff"

		ctx, c := t.Context(), testcluster.Volatile(seguetest.New(t))
		cfg := release("1.0.0")
		c.Start(cfg)
		n := c.Start(cfg)
		failure := func(_ any, err error) error { return err }

		for name, request := range map[string]func() error{
			"key":    func() error { return ask(t, n, invalid, "get") },
			"name":   func() error { return ask(t, n, "a", invalid) },
			"member": func() error { return n.Attach(ctx, "c/a", invalid) },
			"node":   func() error { return failure(n.Admin().Drain(ctx, invalid)) },
			"process": func() error {
				return failure(n.Admin().PatchProcess(ctx, admin.PatchRequest{Process: "c/" + invalid, Patch: []byte("{}")}))
			},
			"prefix": func() (last error) {
				for _, err := range n.Keys(ctx, "c", invalid) {
					last = err
				}

				return last
			},
		} {
			began := time.Now()

			err := request()
			if err == nil || segue.CodeOf(err) == segue.ErrInternal.Code() || time.Since(began) > 100*time.Millisecond {
				t.Errorf("an invalid %s gives %v (%s) after %v", name, err, segue.CodeOf(err), time.Since(began))
			}
		}

		if err := c.Stop(n); err != nil {
			t.Fatal(err)
		}

		for _, err := range n.Keys(ctx, "c", "") {
			if segue.CodeOf(err) != segue.ErrStopping.Code() {
				t.Errorf("a listing through a stopped node gives %v", err)
			}
		}
	})
}
