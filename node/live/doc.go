// Package live connects browsers to processes. A service mounts one [Handler] behind its own login, and lists the
// streams, queries and messages that pages may use. The handler also serves a JavaScript module, which carries them
// over one WebSocket, and which reconnects, resumes and resends by itself.
//
//	mux.Handle("/live/", live.MustNew(n, live.Config{
//		Authorize: func(r *http.Request, a live.Access) (string, error) { return userIn(r, a.Key) },
//		Expose: []live.Endpoint{
//			live.Stream(Chat).Filter(func(a live.Access, l Line) (Line, bool) { return l, l.To == "" || l.To == a.Member }),
//			live.Call(Say).Bind(func(a live.Access, l *Line) { l.From = a.Member }),
//		},
//	}))
//
// See docs/guides/live.md and docs/reference/live.md.
package live
