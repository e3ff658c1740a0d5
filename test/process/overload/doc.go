// Package overload floods real nodes under a memory limit, and checks that none is killed and no write is lost.
package overload
