package main

import (
	"context"
	"time"

	"github.com/alexedwards/scs/v2"

	"github.com/segue-cluster/segue/seguemap"
)

var sessionMap = seguemap.MustDefine[[]byte]("sessions", 1)

// A store keeps the sessions of scs in the cluster.
type store struct{ sessions *seguemap.Map[[]byte] }

var (
	_ scs.CtxStore         = store{}
	_ scs.IterableCtxStore = store{}
)

// FindCtx returns a session that has not expired.
func (s store) FindCtx(ctx context.Context, token string) ([]byte, bool, error) {
	return s.sessions.Get(ctx, token)
}

// CommitCtx saves a session.
func (s store) CommitCtx(ctx context.Context, token string, data []byte, expiry time.Time) error {
	return s.sessions.Put(ctx, token, data, seguemap.TTL(time.Until(expiry)))
}

// DeleteCtx removes a session.
func (s store) DeleteCtx(ctx context.Context, token string) error {
	return s.sessions.Delete(ctx, token)
}

// AllCtx returns all sessions.
func (s store) AllCtx(ctx context.Context) (map[string][]byte, error) {
	all := map[string][]byte{}
	err := s.sessions.Range(ctx, func(token string, data []byte) bool {
		all[token] = data

		return true
	})

	return all, err
}

// Find implements [scs.Store].
func (s store) Find(token string) ([]byte, bool, error) {
	return s.FindCtx(context.Background(), token)
}

// Commit implements [scs.Store].
func (s store) Commit(token string, data []byte, expiry time.Time) error {
	return s.CommitCtx(context.Background(), token, data, expiry)
}

// Delete implements [scs.Store].
func (s store) Delete(token string) error { return s.DeleteCtx(context.Background(), token) }
