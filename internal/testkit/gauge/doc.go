// Package gauge supports the demo and the benchmarks and is not meant to be imported by services. It generates
// open-loop load and measures the machine's scheduling delays.
package gauge
