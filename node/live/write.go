package live

import (
	"bytes"
	"context"
	"strconv"
	"sync"
	"unicode/utf8"

	"github.com/coder/websocket"
)

// maxPiece limits a message to a page. A script sees only whole messages, so a larger one on a slow link would look
// like a dead connection.
const maxPiece = 16 << 10

var (
	pieceBuffers = sync.Pool{New: func() any { return new([maxPiece]byte) }}
	eventsEnd    = []byte("\n\n")
)

// send writes events of one request, unless ctx has ended. It reports whether all were written. The events may be
// split into parts at any byte. Many pages may share these, so only one piece at a time is copied.
func (s *socket) send(ctx context.Context, id uint32, parts ...[]byte) bool {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()

	buffer := pieceBuffers.Get().(*[maxPiece]byte)
	defer pieceBuffers.Put(buffer)

	piece := append(strconv.AppendUint(buffer[:0], uint64(id), 10), '\n')
	w := pieceWriter{socket: s, header: len(piece)}

	for _, part := range parts {
		for len(part) > 0 {
			if len(piece) == maxPiece {
				end := w.header + pieceLength(piece[w.header:])
				if !w.write(ctx, piece[:end]) {
					return false
				}

				piece = append(piece[:w.header], piece[end:]...)
			}

			n := min(len(part), maxPiece-len(piece))
			piece, part = append(piece, part[:n]...), part[n:]
		}
	}

	return w.write(ctx, piece)
}

// pieceLength returns the length of the whole events at the start of text. If there is none, it returns a length that
// splits neither a character nor the end of an event.
func pieceLength(text []byte) int {
	if i := bytes.LastIndex(text, eventsEnd); i >= 0 {
		return i + len(eventsEnd)
	}

	for i := len(text) - 1; i >= len(text)-utf8.UTFMax; i-- {
		if utf8.RuneStart(text[i]) {
			return i
		}
	}

	return len(text)
}

// A pieceWriter writes the pieces of one call of [socket.send].
type pieceWriter struct {
	socket   *socket
	header   int  // bytes of the line that begins each piece
	midEvent bool // the last piece has ended inside an event
}

// write sends a piece. It refuses to begin an event once ctx has ended.
func (w *pieceWriter) write(ctx context.Context, piece []byte) bool {
	if !w.midEvent && ctx.Err() != nil {
		return false
	}

	// Canceling a write would close the whole socket. The socket's timers end one that stalls.
	ctx = context.WithoutCancel(ctx)
	w.midEvent = len(piece) > w.header && !bytes.HasSuffix(piece, eventsEnd)

	return w.socket.conn.Write(ctx, websocket.MessageText, validText(piece)) == nil
}

// validText replaces invalid UTF-8, which a json.RawMessage may hold. A browser would close the socket on it after each reconnect.
func validText(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}

	return bytes.ToValidUTF8(text, []byte("\uFFFD"))
}
