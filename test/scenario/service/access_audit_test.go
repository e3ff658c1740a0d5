//go:build scenarios

package service_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

func TestChangesAreEventsOnEveryNode(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		other, n := c.Start(config("1.0.0")), c.Start(config("1.0.0"))
		fillMemos(t, n, "cart", 1)

		for _, r := range [][2]string{
			{"/v1/processes/reset", `{"process":"cart/0"}`},
			{"/v1/members/absent/drain", ""},
			{"/v1/members/" + other.Name().String() + "/undrain", ""},
			{"/v1/plan", `{"to":"1.0.0"}`},
			{"/v1/rollouts", `{"to":"9.0.0","stages":[10,100],"Actor":"Zoë","reason":"see https://x/?key=s3cret \u202e",` +
				`"gates":["http://u:s3cret@127.0.0.1:1/?query=a b&key=s3cret"]}`},
			{"/v1/backups", ""},
			{"/v1/restores?dry_run=true", ""},
		} {
			request(t, n, adminToken, http.MethodPost, n.Addrs().Admin+r[0], r[1])
		}

		var want []string

		for _, e := range [][4]string{
			{"reset_process", "api", "ok", " process=cart/0"},
			{"drain_member", "api", "not_found", " node=absent"},
			{"undrain_member", "api", "ok", " node=" + other.Name().String()},
			{
				"start_rollout", "Zoë", "refused",
				` gates="http://xxxxx@127.0.0.1:1/?query=a b&key=xxxxx" reason="see https://x/?key=xxxxx \u202e" stages=10,100 to=9.0.0`,
			},
			{"back_up", "api", "ok", ""},
		} {
			want = append(want, fmt.Sprintf("operator.requested operation=%s actor=%q%s", e[0], e[1], e[3]),
				fmt.Sprintf("operator.%s actor=%q outcome=%s%s", e[0], e[1], e[2], e[3]))
		}

		c.Advance(time.Second)

		for _, at := range c.Nodes() {
			var got []string
			for _, e := range events(t, at, "operator") {
				got = append(got, regexp.MustCompile(` addr=\S+`).ReplaceAllString(fmt.Sprint(e.Type, " ", e.Text), ""))
			}

			if diff := cmp.Diff(want, got); diff != "" || strings.Contains(at.Logs(), "s3cret") {
				t.Errorf("events at %s (-want +got), or a secret in its log:\n%s", at.Name(), diff)
			}
		}
	})
}

// An upload that ends early is an invalid request, but may have replaced some processes.
func TestInterruptedRestoreIsAnEvent(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		n := testcluster.Volatile(seguetest.New(t)).Start(config("1.0.0"))
		fillMemos(t, n, "cart", 50)

		_, backup := request(t, n, adminToken, http.MethodPost, n.Addrs().Admin+"/v1/backups", "")
		status, text := request(t, n, adminToken, http.MethodPost, n.Addrs().Admin+"/v1/restores?kind=cart", backup[:len(backup)*3/4])

		if list := events(t, n, "operator.restore"); len(list) != 1 || status != http.StatusBadRequest {
			t.Errorf("the restore ended with %d %s and the events %+v, want status 400 and one event", status, text, list)
		}
	})
}
