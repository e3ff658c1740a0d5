package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tidwall/redcon"
)

// databases is the number of databases, as in Redis by default.
const databases = 16

var errMulti = errors.New("ERR transactions are not supported: commands are refused until EXEC or DISCARD")

// A session is the state of one connection.
type session struct {
	store

	resp3   bool
	name    []byte
	inMulti bool // MULTI was refused, and the client may already have sent the transaction's commands
	closing bool
}

// pairs is a reply of alternating names and values: a map in RESP3, a list in RESP2.
type pairs []any

// execute runs one command and returns its reply.
func (s *session) execute(ctx context.Context, words [][]byte) any {
	name, args := strings.ToUpper(string(words[0])), words[1:]

	switch {
	case name == "QUIT":
		s.closing = true

		return ok
	case name == "MULTI", name == "EXEC", name == "DISCARD", s.inMulti:
		return s.transaction(name)
	case name == "HELLO":
		return s.hello(args)
	case name == "SELECT" && len(args) == 1:
		return withInt(args[0], s.use)
	case name == "CLIENT" && len(args) > 0:
		return s.client(strings.ToUpper(string(args[0])), args[1:])
	case name == "SELECT", name == "CLIENT":
		return errArity(name)
	}

	switch c, found := commands[name]; {
	case !found:
		return fmt.Errorf("ERR unknown command %q", words[0])
	case len(args) < c.least || (c.most > 0 && len(args) > c.most):
		return errArity(name)
	default:
		return c.do(ctx, s.store, args)
	}
}

// transaction refuses a transaction as a whole: keys are processes on different nodes, so it
// could not be atomic.
func (s *session) transaction(name string) any {
	switch {
	case name != "EXEC" && name != "DISCARD":
		s.inMulti = true

		return errMulti
	case !s.inMulti:
		return fmt.Errorf("ERR %s without MULTI", name)
	}

	s.inMulti = false
	if name == "DISCARD" {
		return ok
	}

	return redisError("EXECABORT Transaction discarded because of previous errors.")
}

func (s *session) use(db int64) any {
	if db < 0 || db >= databases {
		return errors.New("ERR DB index is out of range")
	}

	s.db = db

	return ok
}

// hello negotiates the protocol version.
func (s *session) hello(args [][]byte) any {
	if len(args) > 0 {
		switch version := string(args[0]); {
		case version != "2" && version != "3":
			return errors.New("NOPROTO unsupported protocol version")
		case len(args) == 3 && strings.EqualFold(string(args[1]), "SETNAME"):
			s.name = args[2]
		case len(args) > 1:
			return errors.New("ERR HELLO supports only the option SETNAME; this server has no authentication")
		}

		s.resp3 = string(args[0]) == "3"
	}

	proto := redcon.SimpleInt(2)
	if s.resp3 {
		proto = 3
	}

	return pairs{
		"server", "segue-kv", "version", s.n.Name().Release, "proto", proto, "mode", "standalone", "role", "master", "modules", []any{},
	}
}

func (s *session) client(subcommand string, args [][]byte) any {
	switch {
	case subcommand == "SETNAME" && len(args) == 1:
		s.name = args[0]

		return ok
	case subcommand != "GETNAME" || len(args) > 0:
		return errors.New("ERR CLIENT supports only SETNAME and GETNAME")
	case len(s.name) == 0:
		return nil
	}

	return s.name
}

// write encodes a reply. For these replies, RESP3 differs from RESP2 only in null and maps.
func (s *session) write(w *redcon.Writer, reply any) {
	switch r := reply.(type) {
	case nil:
		if s.resp3 {
			w.WriteRaw([]byte("_\r\n"))
		} else {
			w.WriteNull()
		}
	case pairs:
		if s.resp3 {
			w.WriteRaw(fmt.Appendf(nil, "%%%d\r\n", len(r)/2))
		} else {
			w.WriteArray(len(r))
		}

		for _, item := range r {
			s.write(w, item)
		}
	case []any:
		w.WriteArray(len(r))

		for _, item := range r {
			s.write(w, item)
		}
	default:
		w.WriteAny(r)
	}
}

// A redisError is an error reply in the words of Redis.
type redisError string

func (e redisError) Error() string { return string(e) }

func errArity(name string) error {
	return fmt.Errorf("ERR wrong number of arguments for '%s' command", strings.ToLower(name))
}
