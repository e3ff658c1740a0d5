package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

func TestFollowCommand(t *testing.T) {
	t.Parallel()

	type till struct{ Sales node.EventLog[jar] }

	state := schema.MustDefine[till]("till", 1)
	sales := node.DeclareStream[jar](state, "sales", node.Internal())
	c := console{t, testcluster.NewLoopback(t).Start(node.Config{Shards: 2, Kinds: []node.Kind{node.NewKind(state,
		sales.In(func(s *till) *node.EventLog[jar] { return &s.Sales }, node.Retention{Count: 2}),
		node.On("sell", func(t *node.Turn, s *till, m jar) (struct{}, error) { return struct{}{}, sales.Append(t, s, m) }))}})}
	follow := func(line string) []string { return strings.Fields("processes follow " + line) }

	for coins := range 3 {
		c.run(0, []string{"processes", "call", "till/a", "sell", fmt.Sprintf(`{"coins":%d,"label":"\u009b"}`, coins)})
	}

	cursor, _, _ := strings.Cut(c.run(0, follow("till/a sales --count 1"), `event {"coins":1`), " ")
	c.run(0, follow("till/a sales --count 1 -o jsonl --after "+cursor), `"event":{"coins":2`)
	c.run(0, follow("till/a sales --count 2 --after 0-0"), "gap 1 missed")
	c.run(2, follow("till/a sales --after x"), "invalid cursor")
	c.run(2, follow("till/a sales -o yaml"), "jsonl")
	c.run(4, follow("till/b sales"), "till/b")
}
