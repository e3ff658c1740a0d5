package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/doctor"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// unpack returns the files of a bundle.
func unpack(t *testing.T, file string) map[string]string {
	t.Helper()

	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	z, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}

	files := map[string]string{}

	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}

		if err != nil {
			t.Fatal(err)
		}

		content, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}

		files[strings.TrimPrefix(h.Name, "segue/")] = string(content)
	}
}

// The manifest lists each item that could not be collected, with the reason. The bundle has all others.
func TestBundleWithGaps(t *testing.T) {
	t.Parallel()

	b := apitest.New(apitest.Example(noon()))
	b.Fail(errors.New("the plan is lost"))

	a, out, errs := testApp(serve(t, httpapi.Admin(b, httpapi.Options{})))
	file := filepath.Join(t.TempDir(), "segue.tar.gz")

	if got := a.run(t.Context(), []string{"debug", "bundle", file}); got != exitOK || !strings.HasPrefix(out.String(), file) {
		t.Fatalf("exit code %d, stdout %q, stderr %q", got, out, errs)
	}

	files := unpack(t, file)

	var m doctor.Bundle
	if err := json.Unmarshal([]byte(files["manifest.json"]), &m); err != nil {
		t.Fatal(err)
	}

	if m.Node != apitest.Name(1) || !m.Made.Equal(noon()) {
		t.Errorf("the manifest is %+v", m)
	}

	missing := 0

	for _, p := range m.Files {
		if _, there := files[p.File]; there != (p.Missing == "") {
			t.Errorf("%s is there: %v, and the manifest says %q", p.File, there, p.Missing)
		}

		switch {
		case p.Missing == "":
			continue
		case p.File != "plan.json" && !strings.Contains(p.Missing, "it has no --ops address"):
			t.Errorf("%s is missing: %s", p.File, p.Missing)
		}

		missing++
		if !strings.Contains(errs.String(), "without "+p.File+": "+p.Missing+"\n") {
			t.Errorf("stderr does not say that %s is missing:\n%s", p.File, errs)
		}
	}

	if want := 6; missing != want { // the plan, and the metrics of five nodes
		t.Errorf("%d files are missing, want %d: %s", missing, want, files["manifest.json"])
	}

	if got := a.run(t.Context(), []string{"debug", "bundle", file}); got != exitUsage || !strings.Contains(errs.String(), "already exists") {
		t.Errorf("over another one: exit code %d, stderr %q", got, errs)
	}
}

// testNode runs a one-node cluster until the test ends. Its state, cookie and token all contain the word "secret".
func testNode(ctx context.Context, t *testing.T) (environ map[string]string, cookie string) {
	t.Helper()

	c := testcluster.NewLoopback(t)

	b, err := os.ReadFile(c.CookieFile())
	if err != nil {
		t.Fatal(err)
	}

	type note struct{ Text string }

	n := c.Launch(node.Config{
		App: "notes", AdminToken: "secret token",
		Kinds: []node.Kind{node.NewKind(schema.MustDefine[note]("note", 1),
			node.On("write", func(_ *node.Turn, s *note, m note) (note, error) { *s = m; return m, nil }))},
	})
	t.Cleanup(func() { c.MustStop(n) })

	if _, err := node.Call[note](ctx, n.Node, "note/1", note{"secret payload"}); err != nil {
		t.Fatal(err)
	}

	// A reply shows only that one shard is served. The others may still be unowned or opening.
	c.Eventually(func() error {
		s, err := n.Admin().Status(ctx)
		if err == nil && (s.Health != admin.Healthy || s.Shards.Owned != s.Shards.Total) {
			err = fmt.Errorf("the cluster is %s, with shards %+v: %q", s.Health, s.Shards, s.Reasons)
		}

		return err
	})

	return map[string]string{"SEGUE_ADDR": n.Addrs().Admin, "SEGUE_TOKEN": "secret token"}, strings.TrimSpace(string(b))
}

// A bundle of a real node is complete and leaks no secret.
func TestBundle(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	environ, cookie := testNode(ctx, t)
	a, _, errs := testApp(environ)
	file := filepath.Join(t.TempDir(), "segue.tar.gz")

	if got := a.run(ctx, []string{"debug", "bundle", file}); got != exitOK || errs.Len() > 0 {
		t.Fatalf("exit code %d, stderr %q", got, errs)
	}

	files := unpack(t, file)
	names := []string{}

	for name, content := range files {
		if strings.Contains(content, "secret") || strings.Contains(content, cookie) {
			t.Errorf("%s gives away a secret:\n%s", name, content)
		}

		if dir, _, found := strings.Cut(name, "/"); found {
			name = dir
		}

		names = append(names, name)
	}

	slices.Sort(names)

	want := []string{
		"events.json", "forecast.json", "losses.json", "manifest.json", "members.json", "metrics", "owners.json", "quarantined.json", "raft.json",
		"rollouts.json", "status.json", "trouble.json", "version.json",
	}
	if !slices.Equal(names, want) {
		t.Errorf("the bundle has %q, want %q", names, want)
	}
}

// The doctor reads what a real node says.
func TestDoctor(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	environ, _ := testNode(ctx, t)
	a, out, errs := testApp(environ)

	const want = `risky     there is only one voter: if it fails, the cluster is unavailable
          next: start more nodes, with --voters 3
risky     1 of 1 voters have no data directory: if all nodes stop at once, the cluster is lost
          next: restart them with --data-dir, one at a time

KIND  FAILURE        WOULD LOSE  BECAUSE                                        REMEDY
note  node crash     processes   the state is only in memory                    --durability sync, with --data-dir
note  machine loss   processes   no second node can hold a mirror               start a node on another machine
note  power failure  processes   the state is only in memory                    --durability sync, with --data-dir
note  cluster crash  processes   the state is only in memory                    --durability async, with --data-dir
note  bad release    processes   without a rollout, the old nodes keep no copy  --auto-rollout
`
	if got := a.run(ctx, []string{"doctor"}); got != exitFindings || out.String() != want || errs.Len() > 0 {
		t.Errorf("exit code %d, stderr %q, stdout\n%s\nwant %d and\n%s", got, errs, out, exitFindings, want)
	}
}
