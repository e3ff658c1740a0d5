// Package traffic tests, in simulated time, that the clients of a service's own routes follow the stages of a rollout.
package traffic
