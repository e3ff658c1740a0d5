// Package takeover passes listening sockets from an old process of a service to a new one on
// the same machine, so that no connection is refused or reset during an upgrade. It works with
// any server that accepts a [net.Listener], and does not depend on the rest of Segue.
//
// A program gets its listeners from [Sockets.Listen] and calls [Sockets.Run] when it is ready.
// Run returns when a newer process is ready. The server should then shut down, preferably with
// [Graceful].
//
// The processes need not be related; they meet at the Unix socket [Config].Path. Both hold each
// listening socket, so connections that arrive during the switch wait in its backlog. The newest
// ready process accepts connections:
//
//   - The old process keeps accepting until the new one calls [Sockets.Run]. A new process
//     that crashes or times out before that has no effect.
//   - If the newest process exits for any reason, the previous one can reclaim the sockets by
//     calling Run again.
//   - Concurrent takeovers are serialized. [Sockets.StandAside] lets the others go first.
//
// At least one live process holds the sockets at all times. When Run returns, the old server
// knows every connection that its process accepted. Only processes of the same user can get
// the sockets. Sockets from systemd's LISTEN_FDS are also supported.
//
// Open connections are not transferred: the old process's server finishes them. UDP is not
// supported, because the datagrams of one flow could reach either process. The package
// requires Linux or macOS.
package takeover
