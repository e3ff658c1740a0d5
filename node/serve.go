package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/dashboard"
	"github.com/segue-cluster/segue/internal/devmode"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/inflight"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
	"github.com/segue-cluster/segue/node/internal/takeover"
)

// listeners are the HTTP ports of a node.
type listeners struct {
	ops, gateway, admin net.Listener // nil if not configured

	// The authenticating handlers of the gateway and the admin API; nil if not configured or not served yet.
	calls, operators *httpapi.Guard

	// These are nil unless the node runs under Serve.
	splitter *traffic.Splitter
	requests *inflight.Tracker
	finished chan struct{} // closed when the stopping server has nothing left to wait for

	// lingerUntil is the deadline of open requests once the node has handed everything over, and otherwise nil.
	lingerUntil atomic.Pointer[time.Time]
}

// listen binds the HTTP ports.
func (n *Node) listen() error {
	var errs []error

	for _, l := range [...]struct {
		name, addr string
		to         *net.Listener
	}{
		{"ops", n.cfg.Ops, &n.http.ops},
		{"gateway", n.cfg.Gateway, &n.http.gateway},
		{"admin", n.cfg.Admin, &n.http.admin},
	} {
		if l.addr == "" {
			continue
		}

		ln, err := n.Listen(context.Background(), l.addr) //nolint:forbidigo // binding does not block, so needs no cancellation
		if err != nil {
			errs = append(errs, bindError(l.name, err))

			continue
		}

		*l.to = ln
	}

	return errors.Join(errs...)
}

// bindError names the setting whose address cannot be bound, and suggests a remedy.
func bindError(setting string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%s: %w: stop the other process or change --%s", setting, err, setting)
	}

	return fmt.Errorf("%s: %w", setting, err)
}

func (l *listeners) close() {
	for _, ln := range [...]net.Listener{l.ops, l.gateway, l.admin} {
		if ln != nil {
			_ = ln.Close()
		}
	}
}

// timeLeft returns for how long a stopping node may still wait for open requests.
func (l *listeners) timeLeft() time.Duration {
	if until := l.lingerUntil.Load(); until != nil {
		return time.Until(*until)
	}

	return 0
}

// await waits until the application's server has finished its requests, for at most the given time.
func (l *listeners) await(ctx context.Context, limit time.Duration) {
	if l.finished == nil || limit <= 0 {
		return
	}

	select {
	case <-l.finished:
	case <-ctx.Done():
	case <-time.After(limit):
	}
}

// handlers returns the handler of each bound HTTP port.
func (n *Node) handlers() map[net.Listener]http.Handler {
	version := admin.BuildVersion()
	version.App = n.cfg.App
	version.Release = n.cfg.Release
	version.Node = n.name.String()

	all := map[net.Listener]http.Handler{}
	if n.http.ops != nil {
		all[n.http.ops] = httpapi.Ops(n.operate.Health, n.core.Metrics.Handler())
	}

	if n.http.gateway != nil {
		port := &traffic.Gateway{TLS: n.tlsOf(n.http.gateway), Decodes: n.calls.Gateway.Decodes}
		n.http.calls = httpapi.Gateway(n.calls.Gateway, httpapi.Options{
			RemoteOwner: n.calls.Gateway.RemoteOwner, Detour: n.detourOf(port),
			Token: n.cfg.GatewayToken, AnyUser: n.cfg.GatewayNoToken, Timeout: n.cfg.CallTimeout, Closing: n.closing, Logger: n.log,
			MaxBody: n.cfg.GatewayMaxBody, Origins: n.cfg.GatewayOrigins, Version: version, Methods: n.calls.Gateway.Methods(),
			Limited: n.cfg.limitedGatewayTokens(), Streams: n.calls.Gateway, StreamTypes: n.calls.Gateway.Streams(),
			Memory:        n.core.Memory.Requests,
			AdmitFollower: n.core.Memory.AdmitFollower, CountFollowers: n.core.Metrics.CountFollowers("gateway"),
		})
		all[n.http.gateway] = n.withClientTrace(n.http.calls)
		n.receiveAtGateway(port, all[n.http.gateway])

		// Under "segue dev", a web page in the developer's browser could reach the gateway by DNS rebinding.
		if devmode.Current() != nil {
			n.http.calls.CheckHost()
		}
	}

	if n.http.admin != nil {
		n.http.operators = httpapi.Admin(n.operate.API, httpapi.Options{
			Token: n.cfg.AdminToken, Version: version, Logger: n.log, Pages: dashboard.Pages(n.operate.API, n.log),
			Limited: n.cfg.limitedAdminTokens(), Announce: n.operate.API.Announce,
			Streams: n.calls.Gateway, Closing: n.closing, Memory: n.core.Memory.Requests,
			Backups: n.operate.Backups, Archive: n.operate.Archive, Copies: n.storage.Retainer,
		})
		all[n.http.admin] = n.http.operators
	}

	return all
}

// tlsOf returns the TLS configuration of an HTTP port, or nil.
func (n *Node) tlsOf(ln net.Listener) *tls.Config {
	if _, unix := ln.Addr().(*net.UnixAddr); unix || ln == n.http.ops {
		return nil
	}

	return n.cfg.TLS
}

// serveHTTP answers on one HTTP port until ctx is done.
func (n *Node) serveHTTP(ctx context.Context, ln net.Listener, h http.Handler) error {
	c := httpapi.ServeConfig{Handler: h, TLS: n.tlsOf(ln), Leaving: n.leaving, Logger: n.log}
	if ln == n.http.gateway { // the connection limit does not apply to probes and operators
		c.Lobby = n.connLimiter
		c.HTTP2 = true
		c.Extend = n.http.timeLeft
	}

	if ln != n.http.ops {
		c.Unavailable = n.operate.Drainer.Unavailable
	}

	if err := httpapi.Serve(ctx, ln, c); err != nil {
		return fmt.Errorf("%s: %w", ln.Addr(), err)
	}

	return nil
}

// requestGrace is how long a stopping node delays its drain for requests to the application's own server. Slower
// requests are answered during and after the drain.
const requestGrace = 5 * time.Second

// streamsPart is the part of the drain timeout for which a stop waits for streaming responses, which may be endless.
const streamsPart = 10

// closeTime is how long hijacked connections get to close after the server has shut down.
const closeTime = 5 * time.Second

// Stopping returns a channel that is closed when [Node.Serve] begins to stop, or when a rollout assigns
// the request's client to another release; see [RolloutPolicy].Traffic. Long-lived handlers,
// such as WebSockets and event streams, should then tell their clients to reconnect, and close.
// The channel is nil unless ctx derives from the context of a request that Serve received.
func Stopping(ctx context.Context) <-chan struct{} { return hijack.Stopping(ctx) }

// Serve runs the node, as [Node.Run] does, together with the application's HTTP server. The
// server listens on its Addr through [Node.Listen], with TLS if its TLSConfig is set. When ctx
// is done, the server stops accepting requests and finishes those in flight, and the node
// hands off its processes. If either fails, Serve shuts down the other and returns the error.
// If the server cannot listen, the node is closed.
//
// Requests can go on after the handoff, and call processes on other nodes, until Config.DrainTimeout has passed. A
// response that has been flushed gets a tenth of that time, and the request of an EventSource is canceled after 5
// seconds. If no node takes over, Serve waits less, because the state must be saved in time.
//
// Hijacked connections, such as WebSockets, are notified through [Stopping] or
// [http.Server.RegisterOnShutdown], at least 5 seconds before Serve closes them.
//
// During a rollout to a release with [RolloutPolicy].Traffic, a request may run on a node of the other release.
func (n *Node) Serve(ctx context.Context, server *http.Server) error {
	if n.cfg.rehearsalOnly != "" {
		return n.Run(ctx)
	}

	ln, err := n.Listen(ctx, cmp.Or(server.Addr, ":http"))
	if err != nil {
		return errors.Join(err, n.Close())
	}

	ctx, release := withLeave(ctx)
	defer release()

	open, closed := context.WithCancel(ctx)
	defer closed()

	serving, stop := context.WithCancel(ctx)
	defer stop()

	hijacked := hijack.NewTracker()
	defer hijacked.Close()

	n.release.Hijacked.Store(hijacked)

	handler, enclose := traffic.InsideH2C(server.Handler)
	server.Handler = handler

	n.http.requests, n.http.finished = inflight.NewTracker(), make(chan struct{})
	n.operate.Drainer.Busy = n.http.requests.Busy

	// The wrappers after the splitter run on the client's node, not on the one that serves a request.
	splitter := n.splitTraffic(serving, server, ln, hijacked)
	n.http.requests.Track(server)
	n.connLimiter.Guard(open, server)

	shutdown := takeover.Graceful(server)
	server.Handler = enclose(server.Handler)
	hijacked.Track(server)

	hosting, leave := context.WithCancel(context.WithoutCancel(ctx))
	defer leave()

	passing, endPassing := context.WithCancel(context.WithoutCancel(ctx))
	defer endPassing()

	served := n.accept(server, ln, stop)

	var stopping sync.WaitGroup

	stopping.Go(func() { splitter.Run(passing) })
	stopping.Go(func() {
		defer leave()

		<-serving.Done()
		time.AfterFunc(requestGrace, leave)
		n.finishRequests(passing, hijacked, func() { _ = shutdown(hosting) }) // the server is closed below in any case
	})

	err = n.Run(hosting)

	// Calls fail from now on, which ends the requests that wait for one. Those still get to send their responses.
	if !n.operate.Drainer.Left() {
		stop()
		leave()
		n.http.await(passing, closeTime)
	}

	closed()

	_ = server.Close()

	endPassing()
	leave()
	stopping.Wait()

	if e := served(); e != nil {
		err = errors.Join(fmt.Errorf("server at %s: %w", server.Addr, e), err)
	}

	return err
}

// finishRequests shuts the application's server down, and waits for what is open on it or passed to it, or until ctx is done.
func (n *Node) finishRequests(ctx context.Context, hijacked *hijack.Tracker, shutdown func()) {
	defer close(n.http.finished)

	release := n.http.requests.Stop(closeTime, max(n.cfg.DrainTimeout/streamsPart, requestGrace))
	defer release()

	hijacked.Notify()
	shutdown()

	if n.http.requests.Busy() {
		n.log.InfoContext(ctx, "waiting for open requests", "next", "let long-lived handlers return on node.Stopping")
		n.http.requests.Wait(ctx)
	}

	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTime)
	defer cancel()

	n.http.requests.Drain(closing)
	hijacked.Drain(closing)
	n.release.Passed.Drain(closing)
}
