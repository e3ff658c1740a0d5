package wire

import "slices"

// consecutive is the group number in the fragments that AppendFrame writes. Group numbers tell the fragments of
// interleaved payloads apart. AppendFrame never interleaves payloads, so one number is enough.
const consecutive = 1

// AppendFrame appends payload to dst as one frame of type t, or as consecutive fragments of [MaxBulkFrame] bytes
// if it is longer and t may be fragmented. The payload is copied. If it exceeds t.MaxPayload, nothing is appended
// and the error is of class [TooLarge]. For an unknown frame type the class is [BadType].
func AppendFrame(dst []byte, t FrameType, payload []byte) ([]byte, error) {
	if err := checkPayload(t, len(payload)); err != nil {
		return dst, err
	}

	if len(payload) <= t.MaxFrame() {
		return appendOne(dst, t, 0, false, payload), nil
	}

	for len(payload) > 0 {
		n := min(len(payload), MaxBulkFrame)
		dst = appendOne(dst, t, consecutive, n < len(payload), payload[:n])
		payload = payload[n:]
	}

	return dst, nil
}

// AppendFrameParts is [AppendFrame] of a payload that consists of prefix and
// rest, without joining them first.
func AppendFrameParts(dst []byte, t FrameType, prefix, rest []byte) ([]byte, error) {
	n := len(prefix) + len(rest)
	if err := checkPayload(t, n); err != nil {
		return dst, err
	}

	if n > t.MaxFrame() {
		return AppendFrame(dst, t, append(append(make([]byte, 0, n), prefix...), rest...))
	}

	start := len(dst)
	dst = appendHeader(dst, t, 0, false, n)
	dst = append(append(dst, prefix...), rest...)
	seal(dst[start:])

	return dst, nil
}

// AppendFrameOf is [AppendFrame] for the encoding of v, which it writes directly into dst. It can also return the
// errors of [Marshal].
func AppendFrameOf(dst []byte, t FrameType, v any) ([]byte, error) {
	out, err := AppendMarshal(appendHeader(dst, t, 0, false, 0), v)
	if err != nil {
		return dst, err
	}

	payload := out[len(dst)+HeaderSize:]
	if !t.Valid() || len(payload) > t.MaxFrame() {
		return AppendFrame(dst, t, slices.Clone(payload))
	}

	appendHeader(out[:len(dst)], t, 0, false, len(payload)) // rewrite the header now that the length is known
	seal(out[len(dst):])

	return out, nil
}

// FrameSize returns how many bytes [AppendFrame] appends for a payload of n
// bytes of type t that is within its limit.
func FrameSize(t FrameType, n int) int {
	frames := max(1, (n+t.MaxFrame()-1)/t.MaxFrame())

	return n + frames*HeaderSize
}

func checkPayload(t FrameType, n int) error {
	if !t.Valid() {
		return refuse(BadType, -1, "type 0x%02x is not in the registry", uint8(t))
	}

	if n > t.MaxPayload() {
		return refuse(TooLarge, -1, "%d bytes in a payload of %v, at most %d are allowed", n, t, t.MaxPayload())
	}

	return nil
}
