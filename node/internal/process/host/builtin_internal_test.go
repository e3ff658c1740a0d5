package host

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

func TestEveryBuiltinInEveryCondition(t *testing.T) {
	t.Parallel()

	def := testKind(schema.MustDefine[event]("event", 1), testOn("ring", ring[event]), func(k *kind.Kind) {
		k.IdleTimeout = time.Hour
		k.Load = func(context.Context, string) (any, error) { return &event{}, nil }
	})

	// The outcomes for live, ended, poisoned, parked, staged and lost.
	const (
		unlessStaged = "ok ok ok ok retry ok"
		nothingToDo  = "noop noop noop noop retry noop"
	)

	tests := map[string]struct {
		body any
		want string
	}{
		OutboxMessage:           {nil, unlessStaged},
		SentMessage:             {[]handoff.ClientID{{1}}, unlessStaged},
		AttemptMessage:          {&Attempt{}, unlessStaged},
		ListDeadMessage:         {nil, unlessStaged},
		EditDeadMessage:         {&deadletter.Edit{All: true}, unlessStaged},
		ProbationMessage:        {&ProbationStep{}, nothingToDo},
		ActivateMessage:         {nil, nothingToDo},
		LoadMessage:             {nil, "ok ok process_poisoned process_poisoned retry ok"},
		handoff.MessageReset:    {nil, unlessStaged},
		CaptureMessage:          {nil, "ok not_found process_poisoned process_poisoned retry not_found"},
		handoff.MessageBackup:   {Operator.Bodies[handoff.MessageBackup], "ok not_found ok ok refused not_found"},
		restoreMessage:          {Operator.Bodies[restoreMessage], "refused ok refused refused ok ok"},
		handoff.MessageRecover:  {Operator.Bodies[handoff.MessageRecover], "refused ok refused refused ok ok"},
		handoff.MessageDescribe: {Operator.Bodies[handoff.MessageDescribe], "ok not_found ok ok ok not_found"},
		handoff.MessageRepair:   {Operator.Bodies[handoff.MessageRepair], unlessStaged},
		inspectMessage:          {nil, "ok ok ok ok ok ok"},
		arrivalTimer:            {nil, nothingToDo},
		idleTimer:               {nil, nothingToDo},
		handoff.SaveTimer:       {nil, "ok ok ok ok ok ok"},
	}

	dispatcher := newTestHost(t, def)

	for i := range dispatcher.builtins {
		b, got := &dispatcher.builtins[i], make([]string, len(conditions))
		e := &handoff.Effect{Request: &handoff.Request{Body: handoff.Body{Name: b.name}}}

		switch {
		case b.timer:
			e.Timer, e.Request.Body.Name = b.name, ""
		case b.access == Writes:
			e.Request.N = 1
		case b.name == inspectMessage:
			e.Request.Client[0] = handoff.ClientCopy
		}

		if body := tests[b.name].body; body != nil {
			encoded, err := wire.Marshal(body)
			check(t, err)

			e.Request.Body.Codec, e.Request.Body.Bytes = handoff.CodecMsgpack, encoded
		}

		if dispatcher.builtinOf(&def, e) != b {
			t.Fatalf("%q is not dispatched to its row", b.name)
		}

		for j, condition := range conditions {
			s := specimen{condition: condition}
			h, p := deliver(newTestHost(t, def), s)
			h.adopt(p, new(s.record(t, p.kind)))
			h.inspections.pending.Store(e.Request.Client, func(*process, *handoff.Effect) {})

			res := h.runTurn(p, b, e, segue.Token{}, &execution{})

			got[j] = cmp.Or(string(res.Refusal), "ok")
			if res.Refusal != "" && res.Detail == "" {
				got[j] = "noop"
			}
		}

		if want := tests[b.name].want; !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%q in %v = %v, want [%s]", b.name, conditions, got, want)
		}

		e.Request.Body.Codec = handoff.CodecJSON
		if dispatcher.builtinOf(&def, e) != nil {
			t.Errorf("a gateway can send %q", b.name)
		}
	}
}

func TestBuiltinsAreDocumented(t *testing.T) {
	t.Parallel()

	page, err := os.ReadFile("../../../../docs/internals/records.md")
	check(t, err)

	_, section, _ := strings.Cut(string(page), "## Built-in turns")
	section, _, _ = strings.Cut(section, "\n## ")

	all := newTestHost(t).builtins

	for _, b := range all {
		name := "`" + b.name + "`"
		if b.timer {
			name = "Timer `" + strconv.Quote(b.name) + "`"
		}

		var in []string

		for i, condition := range conditions {
			if b.in&(1<<i) != 0 {
				in = append(in, condition)
			}
		}

		short := map[int]string{len(conditions): "all", len(conditions) - 1: "all but staged"}
		body := map[handoff.Codec]string{handoff.CodecNone: "no", handoff.CodecMsgpack: "yes"} //nolint:exhaustive // the test uses only these
		effect := map[Access]string{Reads: "reads", Writes: "writes", Observes: "observes"}

		row := fmt.Sprintf("\n| %s | %s | %s | %s |", name, body[b.codec], effect[b.access], cmp.Or(short[len(in)], strings.Join(in, ", ")))
		if !strings.Contains(section, row) {
			t.Errorf("records.md lacks the row %s", row)
		}
	}

	if rows := strings.Count(section, "\n| ") - 1; rows != len(all) {
		t.Errorf("records.md lists %d built-in turns, want %d", rows, len(all))
	}
}
