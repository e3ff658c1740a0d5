// Package years tests a service over many releases: major versions, the removal of old conversion steps, and that
// memory and disk use do not grow with each release.
package years
