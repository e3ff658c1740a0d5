// Package passing has only tests, behind the tag "e2e". They pass HTTP clients between real processes: to and from the previous
// release of Segue, and beside a rollout without passing. Benchmarks compare with that, and with a reverse proxy.
package passing
