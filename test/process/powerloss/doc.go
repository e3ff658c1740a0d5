// Package powerloss kills all nodes of a cluster with the default settings at random moments, and checks from outside
// that no acknowledged write, timer or message is lost or doubled. Run it with "make powerloss".
package powerloss
