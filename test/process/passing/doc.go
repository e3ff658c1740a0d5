// Package passing has only tests, behind the tag "e2e". They pass HTTP clients between real processes: to and from Segue 0.5.0,
// and in a benchmark beside a reverse proxy.
package passing
