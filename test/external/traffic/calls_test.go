package traffic_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
)

// A shape says which sides of a call send a stream. It is also the name of the method.
type shape string

const (
	unary        shape = "Unary"
	clientStream shape = "ClientStream"
	serverStream shape = "ServerStream"
	twoWay       shape = "TwoWay"

	serviceName = "test.Calls"
)

func (s shape) path() string { return "/" + serviceName + "/" + string(s) }

// A failure is the status of a call, in the terms of neither library.
type failure struct {
	Code    codes.Code
	Message string
	Details []string
}

func (f *failure) Error() string { return fmt.Sprintf("%v: %s %q", f.Code, f.Message, f.Details) }

// An end is one side of a call. It records what it receives.
type end struct {
	send     func([]byte) error
	receive  func() ([]byte, error) // io.EOF after the last message
	observed []string
}

func (e *end) note(format string, args ...any) {
	e.observed = append(e.observed, fmt.Sprintf(format, args...))
}

// say sends messages. A failure shows in what the other side receives.
func (e *end) say(messages ...string) {
	for _, m := range messages {
		e.send([]byte(m))
	}
}

// hear receives one message, and reports false if the other side has ended instead.
func (e *end) hear() (string, bool) {
	m, err := e.receive()

	switch {
	case errors.Is(err, io.EOF):
		e.note("end")
	case err != nil:
		e.note("%v", err)
	default:
		e.note("%s", abridge(string(m)))
	}

	return string(m), err == nil
}

func (e *end) hearAll() {
	for ok := true; ok; {
		_, ok = e.hear()
	}
}

func abridge(message string) string {
	if len(message) < 100 {
		return message
	}

	return fmt.Sprintf("%d bytes with checksum %x", len(message), crc32.ChecksumIEEE([]byte(message)))
}

// A caller is the client's side of a call.
type caller struct {
	end

	closeSend func()
	metadata  func() (header, trailer http.Header) // valid after the status
	cancel    context.CancelFunc
	started   <-chan struct{} // closed when the handler has begun
}

// ask sends all messages, and then receives all.
func ask(messages ...string) func(*caller) {
	return func(c *caller) {
		c.say(messages...)
		c.closeSend()
		c.hearAll()
	}
}

// A callee is the handler's side of a call.
type callee struct {
	end

	request               http.Header
	addHeader, addTrailer func(name, value string)
}

func (c *callee) addMetadata() {
	c.addHeader("Shelf", "first")
	c.addHeader("Shelf", "second")
	c.addTrailer("Cost", "1")
	c.addTrailer("Cost", "2")
}

// A script is the behavior of both sides of a call.
type script struct {
	name    string
	shape   shape
	timeout time.Duration // that the client announces. Default: none.
	client  func(*caller)
	handler func(context.Context, *callee) error

	// What each side must observe, with or without passing.
	wantClient, wantHandler []string
	metadata                bool // the client must get that of [callee.addMetadata]
}

// large exceeds the flow-control window of an HTTP/2 server.
var large = func() string {
	b := make([]byte, 1200<<10)
	rand.NewChaCha8([32]byte{}).Read(b)

	return string(b)
}()

var errSoldOut = &failure{Code: codes.FailedPrecondition, Message: "sold out: 100% of größe\n", Details: []string{"aisle 7", strings.Repeat("d", 500)}}

// reply receives all messages, and then sends metadata, its own messages and a status.
func reply(status error, messages ...string) func(context.Context, *callee) error {
	return func(_ context.Context, c *callee) error {
		c.hearAll()
		c.addMetadata()
		c.say(messages...)

		return status
	}
}

func echo(_ context.Context, c *callee) error {
	c.addMetadata()

	for m, ok := c.hear(); ok; m, ok = c.hear() {
		c.say(m)
	}

	return nil
}

// converse sends each message only after the reply to the previous one.
func converse(messages ...string) func(*caller) {
	return func(c *caller) {
		for _, m := range messages {
			c.say(m)
			c.hear()
		}

		c.closeSend()
		c.hearAll()
	}
}

// answerOnce ends the call after one message.
func answerOnce(status error, messages ...string) func(context.Context, *callee) error {
	return func(_ context.Context, c *callee) error {
		c.hear()
		c.addMetadata()
		c.say(messages...)

		return status
	}
}

// keepOpen awaits the status without closing the client's side.
func keepOpen(c *caller) {
	c.say("a")
	c.hearAll()
}

// awaitEnd answers one message, and returns when the call's context is done.
func awaitEnd(messages ...string) func(context.Context, *callee) error {
	return func(ctx context.Context, c *callee) error {
		c.hear()
		c.say(messages...)
		<-ctx.Done()
		c.note("%v", ctx.Err())

		return ctx.Err()
	}
}

func expire(ctx context.Context, c *callee) error {
	<-ctx.Done()
	c.note("%v", ctx.Err())

	return &failure{Code: codes.DeadlineExceeded, Message: "too late"}
}

func list(items ...string) []string { return items }

func scripts() []script {
	const late = "DeadlineExceeded: too late []"

	big, refused := abridge(large), errSoldOut.Error()

	return []script{
		{
			name: "unary", shape: unary, timeout: time.Hour, client: ask("a"), handler: reply(nil, "b"),
			wantClient: list("b", "end"), wantHandler: list("a", "end"), metadata: true,
		},
		{
			name: "unary empty", shape: unary, client: ask(""), handler: reply(nil, ""),
			wantClient: list("", "end"), wantHandler: list("", "end"), metadata: true,
		},
		{
			name: "unary large", shape: unary, client: ask(large), handler: reply(nil, large),
			wantClient: list(big, "end"), wantHandler: list(big, "end"), metadata: true,
		},
		{
			name: "unary error", shape: unary, client: ask("a"), handler: reply(errSoldOut),
			wantClient: list(refused), wantHandler: list("a", "end"), metadata: true,
		},
		{
			name: "unary canceled", shape: unary, handler: awaitEnd(),
			client: func(c *caller) {
				go func() {
					<-c.started
					c.cancel()
				}()

				c.say("a")
				c.closeSend()
				c.hearCode()
			},
			wantClient: list("Canceled"), wantHandler: list("a", "context canceled"),
		},
		{
			name: "client stream", shape: clientStream, client: ask("a", large, "", "b"), handler: reply(nil, "c"),
			wantClient: list("c", "end"), wantHandler: list("a", big, "", "b", "end"), metadata: true,
		},
		{
			name: "client stream without messages", shape: clientStream, client: ask(), handler: reply(nil, "c"),
			wantClient: list("c", "end"), wantHandler: list("end"), metadata: true,
		},
		{
			name: "client stream refused early", shape: clientStream, client: ask("a", "b", "c"), handler: answerOnce(errSoldOut),
			wantClient: list(refused), wantHandler: list("a"), metadata: true,
		},
		{
			name: "client stream expired", shape: clientStream, timeout: 20 * time.Millisecond, client: ask("a"), handler: expire,
			wantClient: list(late), wantHandler: list("context deadline exceeded"),
		},
		{
			name: "server stream", shape: serverStream, client: ask("a"), handler: reply(nil, "b", large, "", "c"),
			wantClient: list("b", big, "", "c", "end"), wantHandler: list("a", "end"), metadata: true,
		},
		{
			name: "server stream without messages", shape: serverStream, client: ask("a"), handler: reply(nil),
			wantClient: list("end"), wantHandler: list("a", "end"), metadata: true,
		},
		{
			name: "server stream error", shape: serverStream, client: ask("a"), handler: reply(errSoldOut, "b", "c"),
			wantClient: list("b", "c", refused), wantHandler: list("a", "end"), metadata: true,
		},
		{
			name: "server stream canceled", shape: serverStream, handler: awaitEnd("b"),
			client: func(c *caller) {
				c.say("a")
				c.closeSend()
				c.hear()
				c.cancel()
				c.hearCode()
			},
			wantClient: list("b", "Canceled"), wantHandler: list("a", "context canceled"),
		},
		{
			name: "two-way", shape: twoWay, timeout: time.Hour, client: converse("a", "", large, "b"), handler: echo,
			wantClient: list("a", "", big, "b", "end"), wantHandler: list("a", "", big, "b", "end"), metadata: true,
		},
		{
			name: "two-way success while open", shape: twoWay, client: keepOpen, handler: answerOnce(nil, "b"),
			wantClient: list("b", "end"), wantHandler: list("a"), metadata: true,
		},
		{
			name: "two-way error while open", shape: twoWay, client: keepOpen, handler: answerOnce(errSoldOut, "b"),
			wantClient: list("b", refused), wantHandler: list("a"), metadata: true,
		},
		{
			name: "two-way only an error while open", shape: twoWay, client: keepOpen, handler: answerOnce(errSoldOut),
			wantClient: list(refused), wantHandler: list("a"), metadata: true,
		},
		{
			name: "two-way expired while open", shape: twoWay, timeout: 20 * time.Millisecond, client: keepOpen, handler: expire,
			wantClient: list(late), wantHandler: list("context deadline exceeded"),
		},
		{
			name: "two-way canceled", shape: twoWay, handler: awaitEnd("b"),
			client: func(c *caller) {
				c.say("a")
				c.hear()
				c.cancel()
				c.hearCode()
			},
			wantClient: list("b", "Canceled"), wantHandler: list("a", "context canceled"),
		},
	}
}

// hearCode records only the code of the status. The text of a client's own failure depends on where it was waiting.
func (c *caller) hearCode() {
	_, err := c.receive()
	if f, ok := errors.AsType[*failure](err); ok {
		c.note("%v", f.Code)
	} else {
		c.note("%v", err)
	}
}
