// Package replay runs handlers on copies of processes for the gate "answers", and samples the messages
// and turns to run them with. Package answers compares the outcomes.
package replay
