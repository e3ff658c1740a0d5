package answers_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

type (
	row struct {
		Name string
		N    int
	}
	reply struct {
		Rows   []row
		Counts map[string]int
		Nested [][]float64
		F64    float64
		F32    float32
		Next   *reply
	}
)

func outcomeOf(t *testing.T, r reply) *answers.Outcome {
	t.Helper()

	s := schema.MustDefine[reply]("reply", 1)

	b, err := s.Encode(r)
	if err != nil {
		t.Fatal(err)
	}

	return &answers.Outcome{Reply: answers.Value{Schema: s, Version: 1, Bytes: b}}
}

func describe(list []answers.Diff) string {
	var texts []string

	for _, d := range list {
		a, b := d.Values()
		texts = append(texts, fmt.Sprint(d.Field, " ", []string{"content", "keys", "order", "pairing"}[d.Aspect], " ", d.Elements, " ", a, " ", b))
	}

	return strings.Join(texts, "; ")
}

func TestCompareSeparatesAspects(t *testing.T) {
	t.Parallel()

	rows := func(list ...row) reply { return reply{Rows: list} }
	counts := func(m map[string]int) reply { return reply{Counts: m} }
	deep := func(f float64) reply { return reply{Next: &reply{Next: &reply{Next: &reply{F64: f}}}} }
	near := math.Nextafter(0.3, 1)

	for _, tt := range []struct {
		a, b reply
		want string
	}{
		{reply{}, reply{Rows: []row{}, Counts: map[string]int{}}, ""},
		{rows(row{"a", 1}, row{"b", 1}), rows(row{"b", 1}, row{"a", 1}), `reply.Rows[].Name order 0 "a" "b"`},
		{rows(row{"a", 1}, row{"b", 2}), rows(row{"b", 3}, row{"a", 1}), `reply.Rows[].N content 1 2 3; reply.Rows[].Name order 0 "a" "b"`},
		{rows(row{"a", 1}, row{"b", 2}), rows(row{"a", 2}, row{"b", 1}), `reply.Rows[].N pairing 0 1 2`},
		{reply{Nested: [][]float64{{1}, {2}, {3}}}, reply{Nested: [][]float64{{3}}}, `reply.Nested content 2 [[1],[2],[3]] [[3]]`},
		{counts(map[string]int{"a": 1, "b": 2}), counts(map[string]int{"b": 2, "c": 1}), `reply.Counts keys 1 {"a":1,"b":2} {"b":2,"c":1}`},
		{counts(map[string]int{"a": 1, "b": 2}), counts(map[string]int{"a": 2, "b": 1}), `reply.Counts[] pairing 0 1 2`},
		{reply{Nested: [][]float64{{0.3, 1}}}, reply{Nested: [][]float64{{1, near}}}, `reply.Nested[][] order 0 0.3 1`},
		{reply{F64: 0.3, F32: 0.3}, reply{F64: near, F32: math.Nextafter32(0.3, 1)}, ""},
		{reply{}, reply{F64: near - 0.3}, ""},
		{deep(0.3), deep(near), ""},
		{reply{F64: 1e9}, reply{F64: 1e9 + 0.01}, "reply.F64 content 0 1000000000 1000000000.01"},
		{reply{F64: 1e15}, reply{F64: 1e15 + 1}, "reply.F64 content 0 1000000000000000 1000000000000001"},
	} {
		if got := describe(answers.Compare(outcomeOf(t, tt.a), outcomeOf(t, tt.b))); got != tt.want {
			t.Errorf("Compare(%+v, %+v) = %s, want %s", tt.a, tt.b, got, tt.want)
		}
	}

	for _, other := range []reply{{F64: math.NaN()}, {F64: math.Inf(1)}, {Next: &reply{}}} {
		if got := answers.Compare(outcomeOf(t, reply{}), outcomeOf(t, other)); len(got) != 1 {
			t.Errorf("%+v differs from zero in %s, want one field", other, describe(got))
		}
	}
}

func TestTimersWithRandomIDsAreStillCompared(t *testing.T) {
	t.Parallel()

	timer := func(id string, f float64) answers.Effect {
		return answers.Effect{Target: id, Handler: "tick", Message: outcomeOf(t, reply{F64: f}).Reply}
	}
	a := &answers.Outcome{Timers: []answers.Effect{timer("a", 1), timer("b", 2)}}
	b := &answers.Outcome{Timers: []answers.Effect{timer("c", 3), timer("d", 1)}}

	if got, want := describe(answers.Compare(a, b)), "timers[].id content 2 a c; timers[].message.F64 content 1 2 3"; got != want {
		t.Errorf("Compare() = %s, want %s", got, want)
	}
}
