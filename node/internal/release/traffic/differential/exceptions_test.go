package differential_test

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// An exception is a difference that passing may make.
type exception struct {
	name          string   // as in the manual's table
	example       scenario // shows the difference
	alsoIfItStays bool
	hide          func(*comparison)
}

var exceptions = []exception{
	{
		name: "404", alsoIfItStays: true,
		example: scenario{Protocol: http11, Method: "GET", Script: []step{{Do: writeStatus, N: 404}}},
		hide: func(c *comparison) {
			notFound := slices.ContainsFunc(c.Script, func(st step) bool { return st.Do == writeStatus && st.N == 404 })
			if notFound && c.got.Runs == 2 && c.Parts == nil && c.onlyReads() {
				c.got.Runs = 1

				if c.Timeouts.Write != 0 { // it starts again for the second try, and replaces the handler's deadline
					c.hideFrom(min(middleOf(0)+c.Timeouts.Write, firstEvent(c.direct.Handler, topicControl, "")))
				}
			}
		},
	},
	{
		name:    "Failed writes",
		example: scenario{Protocol: http11, Method: "GET", Script: []step{{Do: writeDeadline, N: 1}, {Do: pause}, {Do: pause}, {Do: flush}}},
		hide:    hideLateFailures,
	},
	{
		name:    "Read-ahead",
		example: scenario{Protocol: http11, Method: "POST", Parts: []part{{0, 10}}, Open: true, Leave: 1, Script: []step{{Do: pause}, {Do: pause}}},
		hide:    hideReadAhead,
	},
	{
		name:    "Hijacking",
		example: scenario{Protocol: http11, Method: "POST", Parts: []part{{0, 10}}, Chunked: true, Script: []step{{Do: hijack}, {Do: readSome, N: 5}}},
		hide: func(c *comparison) {
			if c.Chunked {
				c.hideFrom(firstEvent(c.direct.Handler, topicControl, clientIP))
			}
		},
	},
	{
		name:    "Types",
		example: scenario{Protocol: http11, Method: "GET", Script: []step{{Do: hijack}, {Do: probe}}},
		hide:    func(c *comparison) { c.hideHandler(about(topicType)) },
	},
	{
		name:    "TLS",
		example: scenario{Protocol: http11TLS, Method: "GET", Script: []step{{Do: probe}}},
		hide:    func(c *comparison) { c.hideHandler(about(topicKeys)) },
	},
	{
		name:    "Server push",
		example: scenario{Protocol: h2cNative, Method: "GET", Pushes: true, Script: []step{{Do: probe}}},
		hide: func(c *comparison) {
			if c.Pushes {
				c.hideFrom(firstEvent(c.direct.Handler, topicPush, "ok"))
			}

			c.hideHandler(about(topicPush))
		},
	},
}

// A comparison holds two outcomes, from which exceptions remove events.
type comparison struct {
	*scenario

	direct    outcome // complete
	want, got outcome
}

func (c *comparison) hideHandler(hidden func(event) bool) {
	c.want.Handler = slices.DeleteFunc(slices.Clone(c.want.Handler), hidden)
	c.got.Handler = slices.DeleteFunc(slices.Clone(c.got.Handler), hidden)
}

func (c *comparison) hideClient(hidden func(event) bool) {
	c.want.Client = slices.DeleteFunc(slices.Clone(c.want.Client), hidden)
	c.got.Client = slices.DeleteFunc(slices.Clone(c.got.Client), hidden)
}

// hideFrom hides all events from a time on, except corrupt reads.
func (c *comparison) hideFrom(at time.Duration) {
	c.hideHandler(func(e event) bool { return e.At >= at && e.Topic != topicCorrupt })
	c.hideClient(func(e event) bool { return e.At >= at })
}

const never = time.Hour

// maxDiscard is how much of an unread body an HTTP/1 server reads to keep the connection.
const maxDiscard = 256 << 10

func (e event) says(texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(e.Text, text) })
}

// breaks reports whether the event is the end of an incomplete response.
func (e event) breaks() bool {
	return e.Topic == topicEnd && (!e.says(" EOF map") || e.says("unexpected EOF"))
}

// firstEvent returns the time of the first event of a topic that contains a text.
func firstEvent(events []event, t topic, text string) time.Duration {
	for _, e := range events {
		if e.Topic == t && e.says(text) {
			return e.At
		}
	}

	return never
}

func (s *scenario) departure() time.Duration {
	if s.Leave == 0 {
		return never
	}

	return middleOf(s.Leave)
}

func about(topics ...topic) func(event) bool {
	return func(e event) bool { return slices.Contains(topics, e.Topic) }
}

// hideLateFailures hides the results of calls once the connection has failed. The request's context must still show the failure.
func hideLateFailures(c *comparison) {
	failed := firstFailure(c.direct.Handler)

	if c.Timeouts.Write != 0 || c.has(writeDeadline) {
		failed = min(failed, firstFailure(c.got.Handler), firstFailure(c.direct.Socket))

		if c.has(hijack) { // which lifts the deadline, also after a failure
			failed = min(failed, firstEvent(c.direct.Handler, topicContext, "canceled")-tick)
			c.hideFrom(failed)
		}

		if c.has(writeDeadline) && c.has(copyFrom, serveContent) && !c.Protocol.isHTTP2() { // with a new deadline, a copy bypasses the failed buffer
			c.hideClient(func(e event) bool { return e.At >= failed })
		}
	}

	c.hideHandler(func(e event) bool { return about(topicWrite, topicControl)(e) && e.At >= min(failed, c.departure()) })
	c.hideHandler(func(e event) bool { return e.Topic == topicRead && e.At >= failed })
	c.hideClient(func(e event) bool { return e.breaks() && e.At >= failed })
}

// firstFailure returns the time of the first write whose error comes from the connection.
func firstFailure(events []event) time.Duration {
	for _, e := range events {
		if e.Topic == topicWrite && !e.says(" ok", "declared Content-Length", "does not allow body") {
			return e.At
		}
	}

	return never
}

// hideReadAhead hides what depends on how much of the body has been read from an HTTP/1 connection.
func hideReadAhead(c *comparison) {
	if c.Expect && c.has(closeBody) && c.Protocol.isHTTP2() { // a read after Close asks for nothing
		c.hideClient(func(e event) bool { return e.Topic == topicHeader && strings.HasPrefix(e.Text, "100 ") })
	}

	if c.Parts == nil || c.Protocol.isHTTP2() {
		return
	}

	c.hideClient(event.breaks) // the server may close the connection without awaiting the rest of the body

	if c.Protocol == http10 && c.length() > maxDiscard { // the same close ends a response without a length
		c.hideClient(about(topicEnd))

		if c.Open { // the rest may never leave the server's buffer, in which the Connection field takes room
			c.hideClient(about(topicBytes))
		}
	}

	if c.has(abort, crash) { // what the server has buffered is sent at that close
		last := c.direct.Handler[len(c.direct.Handler)-1].At
		c.hideClient(func(e event) bool { return e.At >= last })
	}

	timed := c.Timeouts.Read != 0 || c.has(readDeadline)

	// The server may get the last bytes of a body without its end, which also holds for the longest body that Close discards.
	endUnread := (c.has(closeBody) && (c.Chunked || c.length() >= maxDiscard)) || (c.Chunked && c.Expect && c.has(readSome))

	if c.has(enableDuplex) || c.Protocol == http10 || timed || endUnread {
		c.hideReuse()
	}

	// The request may be canceled sooner, when the rest of its body misses a deadline.
	canceled := firstEvent(c.got.Handler, topicContext, "canceled")
	incomplete := c.Open || c.Expect || middleOf(c.Parts[len(c.Parts)-1].Tick) > canceled-tick

	if timed && incomplete && canceled < firstEvent(c.direct.Handler, topicContext, "canceled") {
		c.hideFrom(canceled)
	}

	// A read may get bytes that had arrived before its deadline or the client's departure, and the script then takes another course.
	// So may the server, when it discards the body.
	missed := firstEvent(c.direct.Socket, topicRead, "")
	if firstEvent(c.direct.Handler, topicRead, " trailer ") < missed { // the handler has had the whole body
		missed = never
	}

	c.hideFrom(min(missed, firstEvent(c.direct.Handler, topicRead, "i/o timeout"), c.departure()))
}

var connectionField = regexp.MustCompile(`"Connection":\["[^"]*"\] ?`)

// hideReuse hides whether the connection stays open.
func (c *comparison) hideReuse() {
	c.hideClient(about(topicReuse))

	for _, events := range [][]event{c.want.Client, c.got.Client} {
		for i := range events {
			events[i].Text = connectionField.ReplaceAllString(events[i].Text, "")
		}
	}
}
