package node

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// newFullNode returns a node that has every optional component, and does not run.
func newFullNode(t *testing.T) *Node {
	t.Helper()

	type state struct{ N int }

	n, err := New(Config{
		App: "shop", Release: "1.0.0", Cookie: identity.GenerateCookie(), Bind: "127.0.0.1:0", DataDir: t.TempDir(),
		Durability: DurabilitySync, PassivateAfter: DefaultAsyncBound, AutoRollout: true,
		Kinds: []Kind{NewKind(schema.MustDefine[state]("cart", 1))},
	})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { n.Close() })

	return n
}

func TestEveryPeerRequestHasAHandler(t *testing.T) {
	t.Parallel()

	want := []peer.Method{peer.MethodAbandon}
	if got := newFullNode(t).core.Mux.Unserved(); !slices.Equal(got, want) {
		t.Errorf("the methods %v have no handler, want %v", got, want)
	}
}

// Components are struct literals, so the compiler does not notice a missing dependency or hook.
func TestNodeWithAllFeaturesHasEveryDependency(t *testing.T) {
	t.Parallel()

	unset := []string{
		"watch.Service.Changes",    // set when the node starts
		"routestats.Stats.IsProbe", // set by Serve
		"shutdown.Drainer.Busy",    // set by Serve
		"traffic.Receiver.Gateway", // set when the node starts
		"durable.Policy.Passive",   // only with a shared store
		"durable.Fitness.Missing",  // only without a required store
	}

	n, seen := newFullNode(t), map[reflect.Type]bool{}

	var visit func(v reflect.Value)

	visit = func(v reflect.Value) {
		v = reflect.Indirect(v)
		if v.Kind() != reflect.Struct || seen[v.Type()] || !strings.Contains(v.Type().PkgPath(), "/node/internal/") {
			return
		}

		seen[v.Type()] = true

		for f, value := range v.Fields() {
			name, k := v.Type().String()+"."+f.Name, f.Type.Kind()
			isReference := k == reflect.Pointer || k == reflect.Func || k == reflect.Interface || k == reflect.Map || k == reflect.Chan

			if f.IsExported() && isReference && !slices.Contains(unset, name) && value.IsNil() {
				t.Errorf("%s is not set", name)
			}

			visit(value)
		}
	}

	visit(reflect.ValueOf(n.operate)) // it leads to all other subsystems
}
