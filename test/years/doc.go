// Package years tests what a service meets after many releases: major versions, retired steps, and growth.
package years
