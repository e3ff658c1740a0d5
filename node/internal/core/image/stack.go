package image

// stackBytes is about how much stack the conversion of a state takes.
const stackBytes = 12 << 10

// GrowStack enlarges the stack of a new goroutine in one step, while it has no frames to adjust. Growing it several times in the middle
// of a decoder would cost as much as decoding a small state.
//
//go:noinline
func GrowStack() {
	var frame [stackBytes]byte

	keep(&frame)
}

//go:noinline
func keep(*[stackBytes]byte) {}
