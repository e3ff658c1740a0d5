// Package autorollout tests automatic rollouts and hooks through the public API, with an
// orchestrator that knows only readiness and SIGTERM.
package autorollout
