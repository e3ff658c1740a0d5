package schema

// Steps are the steps of a message, reply or event of type T, oldest first. A type that several handlers use declares them
// once, with this method:
//
//	func (tally) Steps() schema.Steps[tally] {
//		return schema.Steps[tally]{schema.Lens(1, "Add Count.", schema.Add("Count", 0))}
//	}
//
// They apply to every handler and stream of package node that has no option MessageSteps or ReplySteps for the type. They
// do not apply to a state, or to a type that embeds or contains T. The method may run while packages are initialized,
// so it must not read package variables.
type Steps[T any] []Part
