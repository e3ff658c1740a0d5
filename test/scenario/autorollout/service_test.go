//go:build scenarios || postgres

package autorollout_test

import (
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const (
	replicas  = 3
	shards    = 12
	counters  = 24
	stageTime = 4 * time.Second
	bake      = 3 * time.Second
)

type (
	counter struct {
		N int64 `msgpack:"n"`
	}
	none struct{}
)

func address(i int) string { return fmt.Sprint("counter/", i%counters) }

func add(_ *node.Turn, c *counter, _ none) (counter, error) {
	c.N++

	return *c, nil
}

func releaseOf(
	name string, state *schema.Kind[counter], handler func(*node.Turn, *counter, none) (counter, error), options ...node.KindOption,
) node.Config {
	return node.Config{
		Release: name, Shards: shards, AutoRollout: true, Rollout: node.RolloutPolicy{StageTime: stageTime, Bake: bake},
		Kinds: []node.Kind{node.NewKind(state, append(options, node.On("add", handler),
			node.Query("get", func(_ *node.Turn, c *counter, _ none) (counter, error) { return *c, nil }))...)},
	}
}

func good(name string) node.Config {
	return releaseOf(name, schema.MustDefine[counter]("counter", 1), add)
}

var errBug = errors.New("bug")

// erring returns a release whose writes fail while broken reports true.
func erring(name string, broken func() bool) node.Config {
	return releaseOf(name, schema.MustDefine[counter]("counter", 1), func(t *node.Turn, c *counter, m none) (counter, error) {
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
		node.Query("get", func(*node.Turn, *text, none) (counter, error) { return counter{}, nil }))}

	return cfg
}
