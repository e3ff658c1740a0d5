//go:build unix

package cli

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fakeKubectl knows the Deployment shop of the namespace retail, whose only pod is unready and listens on $POD_ADDR.
const fakeKubectl = `#!/bin/sh
case "$*" in
*deployment/shop*=retail) echo '{"metadata": {"uid": "shop"}}' ;;
*replicasets,pods*=retail) echo '{"items": [{"metadata": {"uid": "set", "ownerReferences": [{"uid": "shop"}]}},
  {"metadata": {"name": "shop-1", "ownerReferences": [{"uid": "set"}]}, "status": {"phase": "Running"}}]}' ;;
port-forward*pod/shop-1*=retail) echo "Forwarding from $POD_ADDR -> 7951"; exec sleep 60 ;;
*) echo 'no such object' >&2; exit 1 ;;
esac
`

func TestWaitForDeployment(t *testing.T) {
	answers := make(chan string, 2)
	answers <- "[-]compatible pending: gating at 5%"

	answers <- "[-]compatible failed: gate errors failed"

	pod := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, <-answers, http.StatusServiceUnavailable)
	}))
	defer pod.Close()
	defer close(answers)

	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "kubectl"), []byte(fakeKubectl), 0o700); err != nil {
		t.Fatal(err)
	}

	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("POD_ADDR", pod.Listener.Addr().String())

	for _, tt := range []struct {
		conditions, want string
		code             int
	}{
		{"deployment=retail/shop", "gating at 5%\nsegue: the release was rejected: gate errors failed\n", exitRolledBack},
		{"deployment=shop", "kubectl get: no such object", exitUnexpected},
		{"deployment=retail/", "want deployment=NAME", exitUsage},
		{"deployment=shop leader", "cannot be combined", exitUsage},
	} {
		var output bytes.Buffer

		a := newApp()
		a.Out, a.Err = &output, &output

		code := a.run(t.Context(), strings.Fields("wait --interval 10ms --timeout 1m "+tt.conditions))
		if code != tt.code || !strings.Contains(output.String(), tt.want) {
			t.Errorf("segue wait %s exits with %d and prints %q, want %d and %q", tt.conditions, code, &output, tt.code, tt.want)
		}
	}
}
