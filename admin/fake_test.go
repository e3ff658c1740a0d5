package admin_test

import (
	"net/http/httptest"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// fakeNode serves the admin API of a fixed cluster.
func fakeNode() *httptest.Server {
	return httptest.NewServer(httpapi.Admin(apitest.New(apitest.Example(time.Now())), httpapi.Options{Token: "secret"}))
}
