package admin_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/segue-cluster/segue/admin"
)

func TestErrorWithoutABodyIsNoEmptyList(t *testing.T) {
	t.Parallel()

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer proxy.Close()

	client, err := admin.NewClient(admin.ClientConfig{Addr: proxy.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	if deleted, err := client.DeleteProcesses(t.Context(), admin.DeleteRequest{}); !errors.Is(err, admin.ErrUnreachable) {
		t.Errorf("DeleteProcesses() = %q, %v, want %v", deleted, err, admin.ErrUnreachable)
	}
}
