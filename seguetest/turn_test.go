package seguetest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	order   struct{ Placed time.Time }
	place   struct{ Items []string }
	timeout struct{}
)

func placeOrder(t *node.Turn, o *order, _ place) (struct{}, error) {
	o.Placed = t.Now()

	return struct{}{}, t.After("payment", time.Hour, timeout{})
}

func expireOrder(t *node.Turn, _ *order, _ timeout) (struct{}, error) {
	t.End()

	return struct{}{}, t.Send("page/expired", visit{1})
}

var orderKind = node.NewKind(schema.MustDefine[order]("order", 1), node.On("place", placeOrder), node.On("timeout", expireOrder))

func TestPlaceOrder(t *testing.T) {
	turn := seguetest.NewTurn(t, "order/17", orderKind)
	if _, err := placeOrder(turn.Turn, &order{}, place{}); err != nil {
		t.Fatal(err)
	}

	if got := turn.Timers()["payment"]; got.After != time.Hour || got.Message != (timeout{}) {
		t.Errorf("timer = %+v, want a timeout after an hour", got)
	}
}

func TestTurnRecordsEffects(t *testing.T) {
	turn := seguetest.NewTurn(t, "order/17", append(oldKinds(), orderKind)...)
	now := time.Unix(1e9, 0)
	o := &order{}
	again := &place{[]string{"tea"}}
	turn.SetNow(now)
	turn.SetToken(segue.Token{Epoch: 3})

	_, err := placeOrder(turn.Turn, o, place{})
	err = errors.Join(err, turn.Every("repeat", time.Minute, again), turn.Send("order/18", again), turn.Context().Err())
	if err != nil {
		t.Fatal(err)
	}

	if !o.Placed.Equal(now) || turn.Key() != "17" || turn.Token().Epoch != 3 || turn.Ended() {
		t.Errorf("placed at %v, key %q, token %v, ended %v", o.Placed, turn.Key(), turn.Token(), turn.Ended())
	}

	again.Items[0] = "changed after sending"
	tea := place{[]string{"tea"}}

	turn.Cancel("payment")

	if diff := cmp.Diff(map[string]seguetest.Timer{"repeat": {After: time.Minute, Period: time.Minute, Message: tea}}, turn.Timers()); diff != "" {
		t.Errorf("Timers() (-want +got):\n%s", diff)
	}

	if _, err := expireOrder(turn.Turn, o, timeout{}); err != nil || !turn.Ended() || len(turn.Timers()) > 0 {
		t.Errorf("after the timeout: %v, ended %v, timers %v", err, turn.Ended(), turn.Timers())
	}

	if diff := cmp.Diff([]seguetest.Send{{To: "order/18", Message: tea}, {To: "page/expired", Message: visit{1}}}, turn.Sent()); diff != "" {
		t.Errorf("Sent() (-want +got):\n%s", diff)
	}
}

func TestTurnValidatesLikeANode(t *testing.T) {
	turn := seguetest.NewTurn(t, "order/17", orderKind)

	for want, err := range map[error]error{
		segue.ErrUnknownKind:    turn.Send("page/home", visit{}),
		segue.ErrUnknownMessage: turn.After("id", time.Second, visit{}),
		segue.ErrBadRequest:     turn.Every("id", 0, timeout{}),
	} {
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
