package httpapi_test

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// A guest is a client that keeps its connection.
func guest(t *testing.T) *http.Client {
	t.Helper()

	transport := &http.Transport{MaxConnsPerHost: 1}
	t.Cleanup(transport.CloseIdleConnections)

	return &http.Client{Transport: transport, Timeout: time.Minute}
}

// ask sends a request, and reports whether the answer closes the connection.
func ask(t *testing.T, c *http.Client, base string) (closes bool) {
	t.Helper()

	resp, err := c.Get(base) //nolint:noctx // the client has a timeout
	if err != nil {
		t.Error(err)

		return false
	}
	defer resp.Body.Close()

	if _, err := io.Copy(io.Discard, resp.Body); err != nil { // else the connection would not be kept
		t.Error(err)
	}

	return resp.Close
}

// turnedAway sends a request from a new client, and returns once it waits for a slot. The channel signals the
// response.
func turnedAway(t *testing.T, lobby *httpapi.Lobby, base string) <-chan struct{} {
	t.Helper()

	answered := make(chan struct{})
	c := guest(t)

	go func() {
		defer close(answered)

		ask(t, c, base)
	}()

	for !lobby.Waiting() {
		select {
		case <-answered:
			t.Fatal("one client too many was let in")
		case <-time.After(time.Millisecond):
		}
	}

	return answered
}

// Clients get only a share of the file descriptors. A client over the limit waits until the next response closes a
// connection. Other listeners are unaffected.
func TestClientsLeaveOpenFilesToTheNode(t *testing.T) {
	t.Parallel()

	var log bytes.Buffer // read at the end

	lobby := httpapi.NewLobby(4, slog.New(slog.NewTextHandler(&log, nil)))
	gateway, stop := server(t, httpapi.ServeConfig{Handler: http.NotFoundHandler(), Lobby: lobby})
	ops, stopOps := server(t, httpapi.ServeConfig{Handler: http.NotFoundHandler()})

	guests := []*http.Client{guest(t), guest(t)} // half of the files
	for _, c := range guests {
		if ask(t, c, gateway) {
			t.Error("a connection was closed while there was room")
		}
	}

	third := turnedAway(t, lobby, gateway)

	ask(t, guest(t), ops)

	if !ask(t, guests[0], gateway) {
		t.Error("nobody makes room for who waits")
	}

	<-third

	for _, end := range []func() error{stop, stopOps} {
		if err := end(); err != nil {
			t.Error(err)
		}
	}

	if !strings.Contains(log.String(), "ulimit -n") {
		t.Errorf("the log does not say what to do: %s", log.String())
	}
}

// A stopping server still serves the connection that waits for a slot.
func TestTheLobbyIsEmptiedAtTheEnd(t *testing.T) {
	t.Parallel()

	lobby := httpapi.NewLobby(2, slog.New(slog.DiscardHandler))
	base, stop := server(t, httpapi.ServeConfig{Handler: http.NotFoundHandler(), Lobby: lobby})

	ask(t, guest(t), base)
	second := turnedAway(t, lobby, base)

	if err := stop(); err != nil {
		t.Error(err)
	}

	<-second
}
