// Package kube follows a Kubernetes Deployment of a Segue service to its outcome. It runs kubectl, and so has the
// caller's credentials. The pods need neither the CLI nor access to the Kubernetes API.
package kube
