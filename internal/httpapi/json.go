package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// bodyTimeout is how long a body may take to come in.
const bodyTimeout = 10 * time.Second

// A client is disconnected if it does not take a part of a response in time, so that it cannot hold the memory for ever.
const (
	responsePart    = 256 << 10
	responseTimeout = time.Minute
)

// writeJSON sends v as the response, and claims its memory until then. Only a read can be refused for lack of that.
func writeJSON(w http.ResponseWriter, r *http.Request, status int, v any) {
	var buf bytes.Buffer

	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)

	if err := enc.Encode(v); err != nil {
		WriteProblem(w, newProblem(segue.ErrInternal.Code(), "failed to encode the response: "+err.Error()))

		return
	}

	memory := membudget.Of(r.Context())
	if r.Method == http.MethodGet {
		if err := memory.AdmitReply(buf.Len()); err != nil {
			WriteProblem(w, ProblemOf(err))

			return
		}
	}

	memory.Keep(buf.Len())
	writeBytes(w, status, "application/json", buf.Bytes())
}

// WriteProblem sends an error response.
func WriteProblem(w http.ResponseWriter, p admin.Problem) {
	if p.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(p.RetryAfter))
	}

	b, err := json.Marshal(p)
	if err != nil { // cannot happen: every field of a problem can be encoded
		b = []byte("{}")
	}

	writeBytes(w, p.Status, admin.ProblemType, append(b, '\n'))
}

func writeBytes(w http.ResponseWriter, status int, mediaType string, b []byte) {
	h := w.Header()
	h.Set("Content-Type", mediaType)
	h.Set("Content-Length", strconv.Itoa(len(b)))
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)

	if len(b) <= membudget.Allowance/membudget.ReplyCopies { // it holds no claim
		_, _ = w.Write(b) // fails only if the client has disconnected

		return
	}

	rc := http.NewResponseController(w)

	for part := range slices.Chunk(b, responsePart) {
		_ = rc.SetWriteDeadline(time.Now().Add(responseTimeout)) // the server clears it after the response

		if _, err := w.Write(part); err != nil {
			return
		}
	}
}

// bodyCopies is the memory that a body needs while it is read, checked and passed on, as a multiple of its size.
const bodyCopies = 5

// readClaimed reads a body, after reserving memory for it from the node's budget. The length is -1 if it is
// unknown.
func readClaimed(body io.Reader, length int64, memory *membudget.Claim) ([]byte, error) {
	const partBytes = 8 << 10

	if length >= 0 {
		if err := memory.Take(bodyCopies * int(length)); err != nil {
			return nil, err
		}

		return io.ReadAll(body)
	}

	for all := new(bytes.Buffer); ; {
		if err := memory.Take(bodyCopies * partBytes); err != nil {
			return nil, err
		}

		if n, err := all.ReadFrom(io.LimitReader(body, partBytes)); err != nil || n < partBytes {
			return all.Bytes(), err
		}
	}
}

// readLimited reads a body of at most limit bytes. If its Content-Length exceeds the limit or the available
// memory, the body is discarded without being buffered.
func readLimited(w http.ResponseWriter, r *http.Request, memory *membudget.Claim, limit int64) (body []byte, err error) {
	in := http.MaxBytesReader(w, r.Body, limit)

	if r.ContentLength > limit {
		err = &http.MaxBytesError{Limit: limit}
	} else {
		body, err = readClaimed(in, r.ContentLength, memory)
	}

	if err != nil {
		memory.Release()

		_, _ = io.Copy(io.Discard, in) // a client that is still sending would see a reset instead of the answer
	}

	return body, err
}

// readBody reads the whole body and strips a byte order mark. If the body exceeds the limit, the error includes
// advice.
func readBody(w http.ResponseWriter, r *http.Request, memory *membudget.Claim, limit int64, advice string) ([]byte, error) {
	// Real connections support deadlines, but not every ResponseWriter does.
	rc := http.NewResponseController(w)
	armed := rc.SetReadDeadline(time.Now().Add(bodyTimeout)) == nil

	body, err := readLimited(w, r, memory, limit)

	if armed && err == nil {
		// Clear the deadline. Package net/http keeps reading the connection while the handler runs, and would
		// mistake a timeout of that read for a disconnect and cancel the request.
		err = rc.SetReadDeadline(time.Time{})
	}

	if err == nil {
		return bytes.TrimPrefix(body, []byte("\ufeff")), nil
	}

	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		p := newProblem(segue.ErrTooLarge.Code(), fmt.Sprintf("the body exceeds the limit of %d bytes", large.Limit))
		p.Next = advice

		return nil, &admin.ProblemError{Problem: p}
	}

	if errors.Is(err, segue.ErrMemoryLimit) {
		return nil, err
	}

	if ne, ok := errors.AsType[net.Error](err); ok && ne.Timeout() {
		return nil, badRequest("the body did not arrive within %s", bodyTimeout)
	}

	return nil, badRequest("failed to read the body: %v", err)
}

// decode reads a body that holds one JSON object, or nothing, into v.
func decode(w http.ResponseWriter, r *http.Request, v any) error {
	return decodeUpTo(w, r, v, MaxAdminBody)
}

// decodeUpTo is decode with another limit, in bytes.
func decodeUpTo(w http.ResponseWriter, r *http.Request, v any, limit int64) error {
	memory := membudget.Of(r.Context())

	body, err := readBody(w, r, memory, limit, "send a smaller request")
	if err == nil {
		err = memory.Take(wirejson.Footprint(body, reflect.TypeOf(v).Elem()))
	}

	if err != nil {
		return err
	}

	noteBody(r, body)

	if err := decodeObject(body, v); err != nil {
		return err
	}

	announceIntent(r)

	return nil
}

// decodeObject decodes one JSON object, or nothing, into v.
func decodeObject(body []byte, v any) error {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}

	body, err := wirejson.Normalize(body, reflect.TypeOf(v).Elem())
	if err != nil {
		return badRequest("invalid body: %v", err)
	}

	dec := json.NewDecoder(bytes.NewReader(body))
	dec.DisallowUnknownFields()

	if err := dec.Decode(v); err != nil {
		return badRequest("invalid body: %s", explain(err))
	}

	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return badRequest("the body contains more than one JSON value")
	}

	return nil
}

// explain describes a decoding error for a client.
func explain(err error) string {
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		return e.Error() + " at byte " + strconv.FormatInt(e.Offset, 10)
	}

	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return "field " + strconv.Quote(e.Field) + " cannot hold " + e.Value
	}

	return strings.TrimPrefix(err.Error(), "json: ")
}

// checkText rejects text that is too long to be recorded or has control characters.
func checkText(what, s string) error {
	if len(s) > admin.MaxText {
		return badRequest("%s has %d bytes, at most %d are allowed", what, len(s), admin.MaxText)
	}

	for i := range len(s) {
		if s[i] < ' ' || s[i] == 0x7f {
			return badRequest("%s has a control character at byte %d", what, i)
		}
	}

	return nil
}

// checkRequestID refuses an id that is not 1 to [MaxRequestID] printable ASCII
// characters.
func checkRequestID(what, s string) error {
	if s == "" || len(s) > MaxRequestID {
		return badRequest("%s has %d characters, want 1 to %d", what, len(s), MaxRequestID)
	}

	for i := range len(s) {
		if s[i] <= ' ' || s[i] >= 0x7f {
			return badRequest("%s has a character at byte %d that is not printable ASCII", what, i)
		}
	}

	return nil
}

// list returns s, or an empty slice for nil, so that it is encoded as [] instead of null.
func list[T any](s []T) []T {
	if s == nil {
		return []T{}
	}

	return s
}
