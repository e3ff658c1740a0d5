package node

import (
	"os"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/store/memstore"
)

func TestRehearsalIgnoresTheProgramsDeployment(t *testing.T) {
	t.Parallel()

	type page struct{ Visits int }

	production := t.TempDir()
	n := configuredNode(t, func(c *Config) {
		c.Kinds = []Kind{NewKind(schema.MustDefine[page]("page", 1))} // none is durable, because a rehearsal gets no SEGUE_DURABILITY
		c.DataDir, c.Store = production, memstore.New(memstore.Config{}).Open()
		c.AdminToken, c.AdminReadToken = "own", "reader"
		c.CookieFile, c.Join = "cookie", []string{"127.0.0.1:1"}
		c.Webhook = "http://127.0.0.1:1/alerts"
	}, "SEGUE_REHEARSAL_ONLY=old", "SEGUE_COOKIE="+strongCookie, "SEGUE_ADMIN_TOKEN=loaded", "SEGUE_DATA_DIR="+t.TempDir())

	wantTokens(t, n.http.operators, map[string]bool{"loaded": true, "own": false, "reader": false})

	if files, err := os.ReadDir(production); err != nil || len(files) > 0 {
		t.Errorf("the program's data directory has %v, %v; want nothing", files, err)
	}

	if n.cfg.Webhook != "" {
		t.Errorf("the node notifies %s, want no webhook", n.cfg.Webhook)
	}

	if n.cfg.DataDir == production || n.cfg.Store != nil || len(n.cfg.Join) > 0 {
		t.Errorf("the node uses the directory %s, the store %v and the seeds %v", n.cfg.DataDir, n.cfg.Store, n.cfg.Join)
	}
}
