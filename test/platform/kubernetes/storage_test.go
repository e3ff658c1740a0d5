//go:build kubernetes && linux

package kubernetes_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
)

// provideVolumes creates local volumes on each machine of a pool, and returns their storage class.
func (i *installation) provideVolumes(p pool, perMachine int) string {
	i.t.Helper()

	class := i.namespace
	i.create("/apis/storage.k8s.io/v1/storageclasses",
		"metadata: {name: "+class+"}\nprovisioner: kubernetes.io/no-provisioner\nvolumeBindingMode: WaitForFirstConsumer")

	for _, m := range p.machines {
		for n := range perMachine {
			name := fmt.Sprintf("%s-%s-%d", class, m.name, n)
			dir := filepath.Join(m.dir(), "volumes", name)

			fleettest.Must(i.t, os.MkdirAll(dir, 0o755)) // the kubelet gives it to the pod's fsGroup
			i.create("/api/v1/persistentvolumes", fmt.Sprintf(`metadata: {name: %s}
spec:
  storageClassName: %s
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: %q}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%s]}]}]}}
`, name, class, dir, m.name))
		}
	}

	return class
}

// startPostgres starts a server beside the control plane, and returns the connection string for pods.
func startPostgres(t *testing.T) string {
	t.Helper()

	server := pgtest.Start(t)

	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", controlIP+":0")
	fleettest.Must(t, err)
	t.Cleanup(func() { ln.Close() })

	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go forward(t, conn, server.Addr)
		}
	}()

	return strings.Replace(server.DSN, server.Addr, ln.Addr().String(), 1)
}

func forward(t *testing.T, outer net.Conn, addr string) {
	t.Helper()

	defer outer.Close()

	inner, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	if err != nil {
		return
	}

	go func() {
		defer inner.Close()

		io.Copy(inner, outer)
	}()

	io.Copy(outer, inner)
}
