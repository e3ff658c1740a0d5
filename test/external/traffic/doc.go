// Package traffic tests with real clients and a real load balancer that a rollout is invisible. It contains only tests.
//
// The default tests compare the passed calls of grpc-go and Connect with those that stay on their node. "make deploys" sets the
// build tag e2e, and deploys releases that each add or remove a feature, behind nginx under mixed traffic.
package traffic
