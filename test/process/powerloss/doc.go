// Package powerloss kills all nodes of a durable cluster at random moments and checks from outside
// that no acknowledged write, timer or message is lost or doubled. Run it with "make powerloss".
package powerloss
