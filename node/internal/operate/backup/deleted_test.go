package backup_test

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestRepliesOfDeletedProcessesAreNotSaved(t *testing.T) {
	type (
		user     struct{ Mail string }
		register struct{ Mail string }
	)

	const requests = 1100 // more than are cached with their replies, so that the oldest IDs are in the log

	users := config("1.0.0", node.NewKind(schema.MustDefine[user]("user", 1),
		node.On("register", func(_ *node.Turn, u *user, m register) (user, error) { u.Mail = m.Mail; return *u, nil })))

	synctest.Test(t, func(t *testing.T) {
		send := func(n *seguetest.Node, key string, request int) (user, error) {
			return node.CallOnce[user](t.Context(), n.Node, fmt.Sprint("request", request), "user/"+key, register{key + "@example.com"})
		}

		n := testcluster.Volatile(seguetest.New(t)).Start(users)

		for request := range requests {
			for _, key := range []string{"kept", "deleted"} {
				if _, err := send(n, key, request); err != nil {
					t.Fatal(err)
				}
			}
		}

		if _, err := n.Admin().DeleteProcesses(t.Context(), admin.DeleteRequest{Process: "user/deleted"}); err != nil {
			t.Fatal(err)
		}

		file, _ := backUp(t, n)
		if bytes.Contains(file, []byte("deleted@example.com")) {
			t.Error("the backup has a reply of the deleted process")
		}

		fresh := testcluster.Volatile(seguetest.New(t)).Start(users)
		mustRestore(t, fresh, file)

		if got, err := send(fresh, "kept", requests-1); err != nil || got.Mail != "kept@example.com" {
			t.Errorf("retry to a live process = %+v, %v; want its reply", got, err)
		}

		for _, request := range []int{0, requests - 1} { // a retry must not create the process again
			_, err := send(fresh, "deleted", request)
			wantError(t, err, segue.ErrTooLarge, "")
		}
	})
}
