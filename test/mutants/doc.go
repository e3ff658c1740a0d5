// Package mutants measures how many mechanically generated mistakes in the examples the gate
// "answers" stops. All mutants are compiled into one test program, which runs a cluster in simulated
// time for each. "make mutants" prints the rate and the mutants that passed.
package mutants
