package node_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

func TestIgnoredShardsSettingIsLogged(t *testing.T) {
	t.Parallel()

	const warning = "ignoring the shards setting"

	c, cookie := testcluster.NewLoopback(t), testcluster.NewCookieFile(t)
	start := func(shards string) *testcluster.Node {
		cfg, err := node.LoadConfig([]string{"--cookie-file", cookie, "--bind", "127.0.0.1:0"}, []string{"SEGUE_SHARDS=" + shards}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}

		cfg.Kinds, cfg.Logger = []node.Kind{counterKind()}, nil

		return c.Start(cfg)
	}
	founder, unset := start("2"), start("")
	other := start("256")

	c.Eventually(func() error {
		if !strings.Contains(other.Log.String(), warning) {
			return errors.New("the node with another setting has not warned")
		}

		return nil
	})

	if log := founder.Log.String() + unset.Log.String(); strings.Contains(log, warning) {
		t.Errorf("a node without a conflicting setting has warned:\n%s", log)
	}
}
