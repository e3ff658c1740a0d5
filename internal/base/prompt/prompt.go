// Package prompt marks the messages of Segue's own kinds whose handlers cannot block. A node runs
// them on the goroutine that reads the connection. Services cannot opt in, because a handler that
// did block would also hold up the lease renewals on that connection.
package prompt

// A Mark is the parameter of [Message].Prompt. Other modules cannot import this internal type, and so cannot
// implement the interface.
type Mark struct{}

// A Message has a handler that returns at once and runs no code of the service.
type Message interface {
	Prompt(mark Mark)
}

// A Deletion is a message whose only effect may be to end its process. If Deletes reports true, the message runs even
// when memory is exhausted.
type Deletion interface {
	Deletes(mark Mark) bool
}
