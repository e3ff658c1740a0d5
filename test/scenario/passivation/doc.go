// Package passivation tests, through the public API, durable processes that leave memory.
package passivation
