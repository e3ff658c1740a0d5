// Package differential has only tests. They run generated requests and handler scripts on a plain [net/http.Server] and through
// package traffic, and require that client and handler observe the same, at the same simulated times.
package differential
