package record

// The requests with which an operator reads and repairs a process. The host carries them out, even
// for a record that it cannot decode. They are part of the wire format.
const (
	MessageDescribe = "$describe"
	MessageRepair   = "$repair"
)

// Repairs reports whether b is a [MessageRepair] or a [MessageRecover]. A gateway cannot send one.
func (b *Body) Repairs() bool {
	return (b.Name == MessageRepair && b.Codec == CodecMsgpack) || b.Recovers()
}

// NeedsState reports whether b must be refused while the record of its process is unreadable.
func (b *Body) NeedsState() bool {
	return !b.BacksUp() && !b.Repairs() && (b.Name != MessageDescribe || b.Codec != CodecMsgpack)
}
