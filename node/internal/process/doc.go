// Package process is the subsystem that runs the processes of a node. It owns their states in memory, their turns and
// timers, the built-in turns of operators, the packing of idle states, and the statistics of handlers.
//
// It may use only the subsystem core. It knows neither stores nor where a request comes from: the subsystems above it
// extend the host with their observers, commands and hooks.
package process
