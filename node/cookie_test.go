package node_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// place writes a cookie into a new file, as an operator does.
func place(t *testing.T, from, to string) {
	t.Helper()

	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, 0o600)
	}

	if err != nil {
		t.Fatal(err)
	}
}

// failToRemoveCookie takes the next step of a rotation while a node cannot delete the file of its old cookie.
// That must leave the step to be repeated.
func failToRemoveCookie(ctx context.Context, t *testing.T, api *admin.Client, file string) {
	t.Helper()

	if err := errors.Join(os.Remove(file), os.MkdirAll(filepath.Join(file, "obstacle"), 0o700)); err != nil {
		t.Fatal(err)
	}

	_, err := api.RotateCookie(ctx, admin.RotateRequest{})
	says(t, err, "cookie file")

	if err := os.RemoveAll(file); err != nil {
		t.Fatal(err)
	}
}

// The cookie is rotated under load: no call fails and no node is taken for dead. Between the steps, a node with
// the current files can join. At the end, a node with only the old cookie is refused with that reason.
func TestCookieRotates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)
		second := testcluster.NewCookieFile(t)
		dir := t.TempDir()

		var files []string

		for i := range 3 {
			file := filepath.Join(dir, "cookie-"+strconv.Itoa(i))
			place(t, c.CookieFile(), file)
			files = append(files, file)
			c.Start(node.Config{Kinds: []node.Kind{counterKind()}, CookieFile: file})
		}

		api := c.Node(1).Admin()

		if got, err := api.RotateCookie(c.ctx, admin.RotateRequest{}); err != nil || got.Step != "finished" {
			t.Errorf("RotateCookie() without a new cookie = %+v, %v", got, err)
		}

		place(t, second, files[0]+identity.NextSuffix)

		_, err := api.RotateCookie(c.ctx, admin.RotateRequest{})
		says(t, err, "do not all have the same new cookie", c.Node(0).Name().String())

		for _, file := range files[1:] {
			place(t, second, file+identity.NextSuffix)
		}

		began, err := api.Status(c.ctx)
		if err != nil {
			t.Fatal(err)
		}

		l := c.startLoad(c.Nodes(), 64)

		for _, want := range []string{"install", "use", "remove", "finished"} {
			before := l.calls.Load()

			if want == "remove" {
				failToRemoveCookie(c.ctx, t, api, files[0]+identity.PrevSuffix)
			}

			got, err := api.RotateCookie(c.ctx, admin.RotateRequest{})
			if err != nil || got.Step != want {
				t.Fatalf("RotateCookie() = %+v, %v, want %s", got, err, want)
			}

			c.Await("calls go on after "+want, func() bool { return l.calls.Load() > before+200 })

			if want == "use" { // a start in the middle goes on from the files
				file := filepath.Join(dir, "late")
				place(t, files[0], file)
				place(t, files[0]+identity.PrevSuffix, file+identity.PrevSuffix)

				c.Start(node.Config{Kinds: []node.Kind{counterKind()}, CookieFile: file})
			}
		}

		l.check()

		cookies, err := api.Cookies(c.ctx)
		if err != nil || len(cookies.Nodes) != 4 {
			t.Fatalf("Cookies() = %+v, %v", cookies, err)
		}

		for _, n := range cookies.Nodes {
			if n.Uses != n.File || len(n.Accepts) != 1 || n.Next != "" || n.Uses != cookies.Nodes[0].Uses {
				t.Errorf("after the change: %+v", n)
			}
		}

		err = api.Events(c.ctx, admin.EventFilter{Since: began.Index, Resume: true, Types: []string{"member", "leader", "loss"}},
			func(e admin.Event) error {
				if e.Type != "member.joined" {
					t.Errorf("during the change: %s", e.Text)
				}

				return nil
			})
		if err != nil {
			t.Error(err)
		}

		old := c.Launch(node.Config{Kinds: []node.Kind{counterKind()}, CookieFile: c.CookieFile()})
		c.Await("the old cookie is refused", func() bool {
			return old.Log.Has("not joined yet", "cookie mismatch", "use the same cookie on both nodes")
		})

		c.MustStop(old)

		c.goesOn()
	})
}
