package kind_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

type lowError struct {
	Least int
	unit  string
}

func (e *lowError) Error() string { return fmt.Sprint("bid ", e.unit, e.Least) }

// The bodies are those that 0.7.0 sends and stores.
func TestOwnTextOfAReplyThatLacksIt(t *testing.T) {
	t.Parallel()

	k := &kind.Kind{Errors: segue.ErrorDecls{
		segue.DeclareError("closed", 410, errors.New("too late")), segue.DeclareErrorType[*lowError]("low", 409),
	}}

	for _, tt := range []struct {
		k                  *kind.Kind
		body, detail, want string
	}{
		{k, `{"code":"closed","status":410}`, "secret: too late", "too late"},
		{k, `{"code":"low","status":409,"data":{"Least":3}}`, "bid 3: secret", "bid 3"},
		{k, `{"code":"low","status":409,"data":{"Least":3}}`, (&lowError{3, "$"}).Error(), "low"},
		{k, `{"code":"low","status":409}`, "bid 3: secret", "low"},
		{k, `{"code":"newer","status":409,"next":{"code":"closed","status":410}}`, "secret: too late", "newer"},
		{nil, `{"code":"closed","status":410}`, "secret: too late", "closed"},
	} {
		reply := &handoff.Reply{Code: segue.ErrHandler.Code(), Detail: tt.detail, Body: handoff.Body{Bytes: []byte(tt.body)}}

		err := kind.ReplyError(map[string]*kind.Kind{"lot": tt.k}, "lot", reply)
		if e, ok := errors.AsType[*segue.ApplicationError](err); !ok || e.Text != tt.want || err.Error() != tt.detail {
			t.Errorf("%s: %#v, want the text %q", tt.body, e, tt.want)
		}
	}
}
