// Package mutants measures how many mechanically generated bugs (mutants) in the examples are caught by the gate
// "answers", which compares the behavior of two releases. All mutants are compiled into one test program, which
// runs a cluster in simulated time for each. "make mutants" prints the rate and the mutants that passed.
package mutants
