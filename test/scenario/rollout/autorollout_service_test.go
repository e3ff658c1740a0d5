//go:build scenarios || postgres

package rollout_test

import (
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const (
	replicas      = 3
	shards        = 12
	counterCount  = 24
	autoStageTime = 4 * time.Second
	bake          = 3 * time.Second
)

type (
	meter struct {
		N int64 `msgpack:"n"`
	}
	none struct{}
)

func address(i int) string { return fmt.Sprint("counter/", i%counterCount) }

func add(_ *node.Turn, c *meter, _ none) (meter, error) {
	c.N++

	return *c, nil
}

func releaseOf(
	name string, state *schema.Kind[meter], handler func(*node.Turn, *meter, none) (meter, error), options ...node.KindOption,
) node.Config {
	return node.Config{
		Release: name, Shards: shards, AutoRollout: true, Rollout: node.RolloutPolicy{StageTime: autoStageTime, Bake: bake},
		Kinds: []node.Kind{node.NewKind(state, append(options, node.On("add", handler),
			node.Query("get", func(_ *node.Turn, c *meter, _ none) (meter, error) { return *c, nil }))...)},
	}
}

func good(name string) node.Config {
	return releaseOf(name, schema.MustDefine[meter]("counter", 1), add)
}

var errBug = errors.New("bug")

// erring returns a release whose writes fail while broken reports true.
func erring(name string, broken func() bool) node.Config {
	return releaseOf(name, schema.MustDefine[meter]("counter", 1), func(t *node.Turn, c *meter, m none) (meter, error) {
		if broken() {
			return *c, errBug
		}

		return add(t, c, m)
	})
}

func always() bool { return true }

// incompatible returns a release that changes the state's type without a new version.
func incompatible(name string) node.Config {
	type text struct {
		N string `msgpack:"n"`
	}

	cfg := good(name)
	cfg.Kinds = []node.Kind{node.NewKind(schema.MustDefine[text]("counter", 1),
		node.Query("get", func(*node.Turn, *text, none) (meter, error) { return meter{}, nil }))}

	return cfg
}
