package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
)

// redisConn is a connection to a Redis server. It is not safe for concurrent use.
type redisConn struct {
	net.Conn

	in  *bufio.Reader
	out *bufio.Writer
}

func dialRedis(ctx context.Context, addr string) (*redisConn, error) {
	var d net.Dialer

	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}

	return &redisConn{Conn: c, in: bufio.NewReader(c), out: bufio.NewWriter(c)}, nil
}

// ask sends a command and returns its reply. A null reply is nil.
func (c *redisConn) ask(command string, args ...[]byte) (answer []byte, err error) {
	if err := c.send(command, args...); err != nil {
		return nil, err
	}

	return c.readReply()
}

// send buffers a command. The next [redisConn.readReply] flushes it.
func (c *redisConn) send(command string, args ...[]byte) error {
	words := strings.Fields(command)

	b := appendLength(c.out.AvailableBuffer(), '*', len(words)+len(args))

	for _, w := range words {
		b = append(append(appendLength(b, '$', len(w)), w...), "\r\n"...)
	}

	for _, a := range args {
		_, _ = c.out.Write(appendLength(b, '$', len(a))) // bufio.Writer repeats any error at the last Write below
		_, _ = c.out.Write(a)
		b = append(c.out.AvailableBuffer(), "\r\n"...)
	}

	if _, err := c.out.Write(b); err != nil {
		return fmt.Errorf("send %s: %w", words[0], err)
	}

	return nil
}

func appendLength(b []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(b, kind), int64(n), 10), "\r\n"...)
}

// readReply flushes buffered commands and reads the next reply. A null reply is nil.
func (c *redisConn) readReply() ([]byte, error) {
	if err := c.out.Flush(); err != nil {
		return nil, fmt.Errorf("send: %w", err)
	}

	line, err := c.in.ReadString('\n')
	if err != nil {
		return nil, fmt.Errorf("hear: %w", err)
	}

	kind, text := line[0], []byte(strings.TrimSpace(line[1:]))

	switch kind {
	case '+', ':':
		return text, nil
	case '-':
		return nil, errors.New(string(text))
	case '$':
		n, err := strconv.Atoi(string(text))
		if err != nil || n < 0 {
			return nil, err
		}

		body := make([]byte, n+len("\r\n"))
		if _, err := io.ReadFull(c.in, body); err != nil {
			return nil, fmt.Errorf("hear: %w", err)
		}

		return body[:n], nil
	}

	return nil, fmt.Errorf("unexpected response prefix %q", kind)
}
