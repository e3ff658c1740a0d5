package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

func TestWriteError(t *testing.T) {
	t.Parallel()

	n, err := node.New(local(node.Config{CookieFile: testcluster.NewCookieFile(t), Kinds: []node.Kind{counterKind()}}))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()

	declared := &segue.ApplicationError{Code: "too_low", Status: http.StatusConflict, Message: "bid more", Data: []byte(`{"least":3}`)}
	ofGateway := admin.Problem{Code: "late", Status: http.StatusGone, Title: "Gone", Detail: "secret: too late", Application: true}

	for _, tt := range []struct {
		err         error
		status      int
		retry, body string
	}{
		{declared, 409, "", `"detail":"bid more","code":"too_low","application":true,"data":{"least":3}`},
		{&segue.ApplicationError{Code: "late", Status: 410, Message: "secret: too late", Text: "too late"}, 410, "", `"detail":"too late"`},
		{&admin.ProblemError{Problem: ofGateway}, 410, "", `"detail":"Gone","code":"late"`},
		{segue.ErrHandler, 422, "", `"code":"handler"`},
		{segue.ErrNotFound, 404, "", `"code":"not_found"`},
		{segue.ErrMailboxFull, 429, "1", `"code":"mailbox_full"`},
		{segue.ErrNotYetServed, 503, "5", `"code":"not_yet_served"`},
		{errors.Join(segue.ErrNotYetServed, segue.ErrApplied), 503, "", `"applied":true`},
		{errors.Join(segue.ErrPoisoned, segue.ErrPanicRecovered), 500, "", `"recovered":true`},
		{context.DeadlineExceeded, 504, "", `"code":"deadline_exceeded"`},
		{errors.New("unknown"), 500, "", `"code":"internal"`},
	} {
		w := httptest.NewRecorder()
		n.WriteError(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), fmt.Errorf("secret: %w", tt.err))

		body, retry := w.Body.String(), w.Header().Get("Retry-After")
		if w.Code != tt.status || retry != tt.retry || !strings.Contains(body, tt.body) || strings.Contains(body, "secret") {
			t.Errorf("%v: status %d, Retry-After %q, body %s; want %d, %q, %s", tt.err, w.Code, retry, body, tt.status, tt.retry, tt.body)
		}
	}
}
