package node_test

import (
	"maps"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	scoreboard   struct{ Log node.EventLog[steppedScore] }
	steppedScore struct{ Sum, Count int }
	// A rankedScore has the method Steps only by embedding.
	rankedScore struct {
		steppedScore

		Rank int
	}
)

func (steppedScore) Steps() schema.Steps[steppedScore] {
	return schema.Steps[steppedScore]{schema.Lens(1, "Add Count.", schema.Add("Count", 0))}
}

func echoScore[T any](_ *node.Turn, _ *scoreboard, m T) (T, error) { return m, nil }

func TestStepsOfATypeApplyToAllItsHandlers(t *testing.T) {
	t.Parallel()

	state := schema.MustDefine[scoreboard]("board", 1)
	add := node.Declare[steppedScore, steppedScore](state, "add", node.MustUnderstand("Count"))
	log := node.DeclareStream[steppedScore](state, "log")

	kind := node.NewKind(state, add.On(echoScore),
		log.In(func(b *scoreboard) *node.EventLog[steppedScore] { return &b.Log }, node.Retention{Count: 1}),
		node.Query("own", echoScore[steppedScore], node.ReplySteps()),
		node.Query("ranked", echoScore[rankedScore]))

	got := map[string]schema.Version{}
	for _, s := range node.Schemas(kind) {
		got[s.Name()] = s.Head()
	}

	want := map[string]schema.Version{
		"board": 1, "board.add": 2, "board.add.reply": 2, "board.log": 2,
		"board.own": 2, "board.own.reply": 1, "board.ranked": 1, "board.ranked.reply": 1,
	}
	if !maps.Equal(got, want) {
		t.Errorf("versions are %v, want %v", got, want)
	}

	if m := add.Method(); m.MessageVersion != 2 || m.ReplyVersion != 2 || log.Client().Version != 2 {
		t.Errorf("clients get %+v and %+v, want version 2", m, log.Client())
	}
}
