package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

// A store executes commands on the nodes that own their keys.
type store struct {
	n  *node.Node
	db int64
}

// A command implements one Redis command. Its result is written to the client.
type command struct {
	least, most int // bounds on the number of arguments; most is 0 for no limit
	do          func(ctx context.Context, s store, args [][]byte) any
}

const ok = redcon.SimpleString("OK")

var (
	errSyntax  = errors.New("ERR syntax error")
	errInteger = errors.New(noInteger)
)

// commands is the supported subset of https://redis.io/commands.
var commands = map[string]command{
	"PING":   {0, 1, ping},
	"ECHO":   {1, 1, ping},
	"CONFIG": {2, 2, config},

	"GET":    {1, 1, func(ctx context.Context, s store, a [][]byte) any { return s.get(ctx, a[0]) }},
	"MGET":   {1, 0, mget},
	"SET":    {2, 0, doSet},
	"SETEX":  {3, 3, func(ctx context.Context, s store, a [][]byte) any { return s.setFor(ctx, "setex", a, 1000) }},
	"PSETEX": {3, 3, func(ctx context.Context, s store, a [][]byte) any { return s.setFor(ctx, "psetex", a, 1) }},
	"SETNX": {2, 2, func(ctx context.Context, s store, a [][]byte) any {
		return is(call(ctx, s, Set, a[0], set{Text: a[1], Only: "NX"}))
	}},
	"MSET": {2, 0, mset},
	"DEL": {1, 0, func(ctx context.Context, s store, a [][]byte) any {
		return count(a, func(k []byte) (reply, error) { return call(ctx, s, Remove, k, remove{}) })
	}},
	"EXISTS": {1, 0, func(ctx context.Context, s store, a [][]byte) any {
		return count(a, func(k []byte) (reply, error) { return ask(ctx, s, Look, k, look{}) })
	}},
	"TYPE": {1, 1, doType},
	"APPEND": {2, 2, func(ctx context.Context, s store, a [][]byte) any {
		return number(call(ctx, s, Extend, a[0], extend{Text: a[1]}))
	}},
	"INCR": {1, 1, func(ctx context.Context, s store, a [][]byte) any { return number(call(ctx, s, Add, a[0], add{By: 1})) }},
	"DECR": {1, 1, func(ctx context.Context, s store, a [][]byte) any {
		return number(call(ctx, s, Add, a[0], add{By: -1}))
	}},
	"INCRBY": {2, 2, func(ctx context.Context, s store, a [][]byte) any {
		return withInt(a[1], func(n int64) any { return number(call(ctx, s, Add, a[0], add{By: n})) })
	}},
	"DECRBY": {2, 2, decrBy},

	"EXPIRE":  {2, 2, func(ctx context.Context, s store, a [][]byte) any { return s.expire(ctx, "expire", a, 1000) }},
	"PEXPIRE": {2, 2, func(ctx context.Context, s store, a [][]byte) any { return s.expire(ctx, "pexpire", a, 1) }},
	"PERSIST": {1, 1, func(ctx context.Context, s store, a [][]byte) any { return is(call(ctx, s, Expire, a[0], expire{})) }},
	"TTL":     {1, 1, func(ctx context.Context, s store, a [][]byte) any { return s.ttl(ctx, a[0], 1000) }},
	"PTTL":    {1, 1, func(ctx context.Context, s store, a [][]byte) any { return s.ttl(ctx, a[0], 1) }},

	"HSET": {3, 0, hset},
	"HGET": {2, 2, hget},
	"HDEL": {2, 0, func(ctx context.Context, s store, a [][]byte) any {
		return number(call(ctx, s, Drop, a[0], drop{Fields: texts(a[1:])}))
	}},
	"HLEN": {1, 1, func(ctx context.Context, s store, a [][]byte) any {
		return number(ask(ctx, s, Look, a[0], look{}, hash))
	}},
	"HGETALL": {1, 1, hgetall},
	"HINCRBY": {3, 3, func(ctx context.Context, s store, a [][]byte) any {
		return withInt(a[2], func(n int64) any { return number(call(ctx, s, AddField, a[0], addField{Field: string(a[1]), By: n})) })
	}},
}

// process returns the process key for a Redis key. A key that is not a valid process key (empty, binary or long),
// or is in another database than 0, becomes the byte 0x01, the database number and the key's SHA-256. So does a
// key that starts with 0x01, to avoid collisions.
func (s store) process(key []byte) string {
	plain := segue.Address{Kind: "key", Key: string(key)}
	if s.db == 0 && plain.Validate() == nil && key[0] != 1 {
		return plain.Key
	}

	return fmt.Sprintf("\x01%d:%x", s.db, sha256.Sum256(key))
}

// call sends a write to the process of a key.
func call[M any](ctx context.Context, s store, h node.Handle[value, M, reply], key []byte, message M) (reply, error) {
	return fault(h.Call(ctx, s.n, s.process(key), message))
}

// ask queries a key. A missing key yields an empty reply. If want is given, a value of any other type is an error.
func ask[M any](ctx context.Context, s store, q node.QueryHandle[value, M, reply], key []byte, message M, want ...string) (reply, error) {
	r, err := q.Call(ctx, s.n, s.process(key), message)
	if errors.Is(err, segue.ErrNotFound) {
		return reply{}, nil
	}

	if err == nil && r.Type != "" && len(want) > 0 && !slices.Contains(want, r.Type) {
		r.Fault = wrongType
	}

	return fault(r, err)
}

func fault(r reply, err error) (reply, error) {
	if err == nil && r.Fault != "" {
		err = redisError(r.Fault)
	}

	return r, err
}

func (s store) get(ctx context.Context, key []byte) any {
	switch r, err := ask(ctx, s, Look, key, look{}, text); {
	case err != nil:
		return err
	case r.Type == "":
		return nil
	default:
		return append([]byte{}, r.Text...) // never nil: an empty string differs from a missing key
	}
}

func ping(_ context.Context, _ store, a [][]byte) any {
	if len(a) == 0 {
		return redcon.SimpleString("PONG")
	}

	return a[0]
}

// config answers the CONFIG GET requests of redis-benchmark.
func config(_ context.Context, _ store, a [][]byte) any {
	if !strings.EqualFold(string(a[0]), "GET") {
		return errors.New("ERR CONFIG supports only GET")
	}

	name := strings.ToLower(string(a[1]))
	if value, known := map[string]string{"save": "", "appendonly": "no", "databases": strconv.Itoa(databases)}[name]; known {
		return pairs{name, value}
	}

	return pairs{}
}

func mget(ctx context.Context, s store, keys [][]byte) any {
	list := make([]any, len(keys))

	for i, k := range keys {
		r, err := ask(ctx, s, Look, k, look{})
		if err != nil {
			return err // a null reply would wrongly report the key as missing
		}

		if r.Type == text {
			list[i] = append([]byte{}, r.Text...)
		}
	}

	return list
}

func doSet(ctx context.Context, s store, a [][]byte) any {
	var (
		m      = set{Text: a[1]}
		unit   int64
		amount []byte
	)

	for rest := a[2:]; len(rest) > 0; rest = rest[1:] {
		option := strings.ToUpper(string(rest[0]))

		switch u := map[string]int64{"EX": 1000, "PX": 1}[option]; {
		case (option == "NX" || option == "XX") && (m.Only == "" || m.Only == option):
			m.Only = option
		case u != 0 && (unit == 0 || unit == u) && len(rest) > 1:
			unit = u
			amount = rest[1]
			rest = rest[1:]
		default:
			return errSyntax
		}
	}

	return s.set(ctx, "set", a[0], m, amount, unit)
}

func (s store) setFor(ctx context.Context, name string, a [][]byte, unit int64) any {
	return s.set(ctx, name, a[0], set{Text: a[2]}, a[1], unit)
}

// set stores a string, which expires after amount times unit milliseconds unless unit is 0.
func (s store) set(ctx context.Context, name string, key []byte, m set, amount []byte, unit int64) any {
	if unit != 0 {
		var err error
		m.For, err = lifetime(name, amount, unit)
		if err != nil {
			return err
		}

		if m.For <= 0 {
			return errExpireTime(name)
		}
	}

	switch r, err := call(ctx, s, Set, key, m); {
	case err != nil:
		return err
	case !r.OK:
		return nil
	}

	return ok
}

// lifetime returns amount times unit milliseconds. The time of expiry must fit in 64 bits.
func lifetime(name string, amount []byte, unit int64) (int64, error) {
	switch n, valid := parseInt(amount); {
	case !valid:
		return 0, errInteger
	case n > (math.MaxInt64-time.Now().UnixMilli())/unit, n < math.MinInt64/unit:
		return 0, errExpireTime(name)
	default:
		return n * unit, nil
	}
}

func errExpireTime(name string) error {
	return fmt.Errorf("ERR invalid expire time in '%s' command", name)
}

func decrBy(ctx context.Context, s store, a [][]byte) any {
	return withInt(a[1], func(n int64) any {
		if n == math.MinInt64 {
			return errors.New("ERR decrement would overflow")
		}

		return number(call(ctx, s, Add, a[0], add{By: -n}))
	})
}

func mset(ctx context.Context, s store, a [][]byte) any {
	if len(a)%2 != 0 {
		return errArity("mset")
	}

	for i := 0; i < len(a); i += 2 { // not atomic: the keys may be on different nodes
		if _, err := call(ctx, s, Set, a[i], set{Text: a[i+1]}); err != nil {
			return err
		}
	}

	return ok
}

func doType(ctx context.Context, s store, a [][]byte) any {
	r, err := ask(ctx, s, Look, a[0], look{})
	if err != nil {
		return err
	}

	if r.Type == "" {
		r.Type = "none"
	}

	return redcon.SimpleString(r.Type)
}

func (s store) expire(ctx context.Context, name string, a [][]byte, unit int64) any {
	ms, err := lifetime(name, a[1], unit)
	if err != nil {
		return err
	}

	if ms <= 0 {
		ms = -1 // expire immediately
	}

	return is(call(ctx, s, Expire, a[0], expire{For: ms}))
}

func (s store) ttl(ctx context.Context, key []byte, unit int64) any {
	r, err := ask(ctx, s, Look, key, look{})

	switch {
	case err != nil:
		return err
	case r.Type == "":
		return redcon.SimpleInt(-2)
	case r.For == 0:
		return redcon.SimpleInt(-1)
	}

	return redcon.SimpleInt((r.For + unit/2) / unit)
}

func hset(ctx context.Context, s store, a [][]byte) any {
	if len(a)%2 != 1 {
		return errArity("hset")
	}

	m := put{Fields: map[string][]byte{}}
	for i := 1; i < len(a); i += 2 {
		m.Fields[string(a[i])] = a[i+1]
	}

	return number(call(ctx, s, Put, a[0], m))
}

func hget(ctx context.Context, s store, a [][]byte) any {
	switch r, err := ask(ctx, s, Field, a[0], field{Name: string(a[1])}, hash); {
	case err != nil:
		return err
	case !r.OK:
		return nil
	default:
		return append([]byte{}, r.Text...)
	}
}

func hgetall(ctx context.Context, s store, a [][]byte) any {
	r, err := ask(ctx, s, All, a[0], struct{}{}, hash)
	if err != nil {
		return err
	}

	list := pairs{}
	for name, text := range r.Fields {
		list = append(list, name, append([]byte{}, text...))
	}

	return list
}

// count calls do for each key, and returns the number of keys that existed.
func count(keys [][]byte, do func(key []byte) (reply, error)) any {
	n := 0

	for _, k := range keys {
		r, err := do(k)
		if err != nil {
			return err
		}

		if r.OK || r.Type != "" {
			n++
		}
	}

	return redcon.SimpleInt(n)
}

func number(r reply, err error) any {
	if err != nil {
		return err
	}

	return redcon.SimpleInt(r.N)
}

func is(r reply, err error) any {
	r.N = 0
	if r.OK {
		r.N = 1
	}

	return number(r, err)
}

func withInt(text []byte, do func(n int64) any) any {
	n, valid := parseInt(text)
	if !valid {
		return errInteger
	}

	return do(n)
}

// parseInt accepts only the canonical form of a number, as Redis does: not "", "+1" or "007".
func parseInt(text []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(text), 10, 64)

	return n, err == nil && strconv.FormatInt(n, 10) == string(text)
}

func texts(list [][]byte) []string {
	all := make([]string, len(list))
	for i, b := range list {
		all[i] = string(b)
	}

	return all
}
