package pgstore_test

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/ports"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/pgstore"
)

func TestInvalidDSNHidesPassword(t *testing.T) {
	for _, dsn := range []string{
		"",
		"postgres://u:hunter2@127.0.0.1:port/db",
		"postgres://u:12/hunter2@127.0.0.1/db",
		"postgres://u:12#hunter2@127.0.0.1/db",
		"postgres://u:x@hunter2@127.0.0.1/db",
		"postgres://u:hunter2%zz@127.0.0.1/db",
		"postgres://127.0.0.1/db?password=hunter2&sslmode=sometimes",
		"host=127.0.0.1 password = 'hunter2",
		"mysql://u:hunter2@127.0.0.1/db",
	} {
		if _, err := pgstore.Open(dsn); !errors.Is(err, store.ErrInvalid) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Open(%q) = %v, want %v without the password", dsn, err, store.ErrInvalid)
		}
	}
}

func TestUnreachableDatabase(t *testing.T) {
	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}

	s, err := pgstore.Open("postgres://u:hunter2@" + addrs[0] + "/db")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	_, err = s.Get(t.Context(), 0, []byte("a"))
	if text := fmt.Sprintf("%+v %+v", s, err); !errors.Is(err, store.ErrUnavailable) || strings.Contains(text, "hunter2") || !strings.Contains(text, addrs[0]) {
		t.Errorf("store and error: %s; want %v with the address and without the password", text, store.ErrUnavailable)
	}
}

func TestLibrariesDoNotLinkTheDriver(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps",
		"./node", "./admin", "./client", "./seguemap", "./seguetest", "./store/memstore", "./store/storetest", "./examples/minimal")
	cmd.Dir = "../.."

	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "github.com/jackc") {
		t.Errorf("go list -deps: %v, want no package of pgx in:\n%s", err, out)
	}
}
