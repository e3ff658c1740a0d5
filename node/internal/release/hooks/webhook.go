package hooks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

const (
	webhookTimeout    = 10 * time.Second // for one attempt
	webhookMaxBackoff = time.Minute
	webhookExpiry     = 24 * time.Hour  // how long a node keeps an alert that it cannot deliver
	lossWindow        = 2 * time.Second // a node's losses are sent after this long without a further loss
)

// A Webhook posts the cluster's alerts to a URL, in order. Only one node sends at a time: the holder of the cursor
// in [notes.Webhook], which records how far the alerts have been sent. When the holder stops serving, another node
// with a webhook takes over.
type Webhook struct {
	Cluster   *cluster.Cluster
	Lifecycle *lifecycle.State
	Log       *slog.Logger
	Endpoint  Endpoint
}

// Run sends notifications whenever this node can hold the cursor, until ctx is done.
func (w *Webhook) Run(ctx context.Context) {
	if w.Endpoint.URL == "" || w.Lifecycle.Wait(ctx) != nil {
		return
	}

	for {
		var stored notes.Note[notes.WebhookCursor]

		err := w.Cluster.Until(ctx, func(t *ownership.Table) bool {
			stored = notes.Webhook.Read(t)
			c := stored.Value

			return t.Serves(w.Cluster.ID(), w.Cluster.Inc()) && (c.Inc == w.Cluster.Inc() || !t.Serves(c.Node, c.Inc))
		})
		if err != nil {
			return
		}

		c := stored.Value
		c.Node, c.Inc = w.Cluster.ID(), w.Cluster.Inc()

		if c.Done == 0 {
			c.Done = uint64(c.Inc) // skip the alerts from before this node joined; Inc is the log index of its join
		}

		s := webhookSender{Webhook: w, cursor: c, stored: stored, events: w.Cluster.Follow(c.Done, false, nil)}
		w.Log.DebugContext(ctx, "stopped sending webhook notifications", "err", s.run(ctx))

		if !clock.Pause(ctx, firstBackoff) {
			return
		}
	}
}

// A webhookSender is one node's term as the holder of the cursor.
type webhookSender struct {
	*Webhook

	cursor  notes.WebhookCursor
	stored  notes.Note[notes.WebhookCursor] // as last read or written
	events  *cluster.Follower
	pending []history.Event // alerts after cursor.Done
	queued  []time.Time     // when this node read each of them; an event's own time is by another machine's clock
}

// run returns when ctx is done or another node has taken the cursor.
func (s *webhookSender) run(ctx context.Context) error {
	err := s.store(ctx)
	for err == nil {
		err = s.sendNext(ctx)
	}

	return err
}

// sendNext waits for the next notification and delivers it.
func (s *webhookSender) sendNext(ctx context.Context) error {
	for len(s.pending) == 0 {
		s.read(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}

	// A failed node causes one loss event for each of its shards. Wait until no more arrive, to send them as one
	// notification.
	for seen := 0; s.pending[0].Alert == history.AlertLoss && seen < s.batchSize(); {
		seen = s.batchSize()
		s.readFor(ctx, lossWindow)
	}

	batch := s.pending[:s.batchSize()]
	s.cursor.Sending = batch[len(batch)-1].Index

	if err := s.store(ctx); err != nil {
		return err
	}

	var n admin.Notification

	s.Cluster.Table(func(t *ownership.Table) { n = notificationOf(t, batch) })

	if err := s.deliver(ctx, &n); err != nil {
		return err
	}

	s.cursor.Done, s.pending = s.cursor.Sending, s.pending[len(batch):]
	s.queued = s.queued[len(batch):]

	return s.store(ctx)
}

// batchSize returns how many of the pending events the next notification reports.
func (s *webhookSender) batchSize() int {
	first := &s.pending[0]

	for i := 1; i < len(s.pending); i++ {
		e := &s.pending[i]
		sameLoss := first.Alert == history.AlertLoss && e.Alert == first.Alert && e.Node == first.Node

		if !sameLoss || (first.Index <= s.cursor.Sending && e.Index > s.cursor.Sending) {
			return i
		}
	}

	return len(s.pending)
}

// read waits for events and queues the alerts among them.
func (s *webhookSender) read(ctx context.Context) {
	events, _ := s.events.Next(ctx)
	for _, e := range events {
		if e.Alert != "" {
			s.pending, s.queued = append(s.pending, e), append(s.queued, time.Now())
		}
	}
}

// readFor waits for d. It keeps queueing alerts meanwhile, because the cluster retains only its recent events.
func (s *webhookSender) readFor(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()

	for ctx.Err() == nil {
		s.read(ctx)
	}
}

// deliver repeats a notification until it is accepted, refused for good or expired.
func (s *webhookSender) deliver(ctx context.Context, n *admin.Notification) error {
	body, err := json.Marshal(n)
	if err != nil {
		return fmt.Errorf("encode the notification: %w", err)
	}

	log := s.Log.With("target", scrub.Origin(s.Endpoint.URL), "type", n.Type, "index", n.Index)
	backoff := clock.Backoff{Min: firstBackoff, Max: webhookMaxBackoff}
	expiry := s.queued[0].Add(webhookExpiry)
	failure := errors.New("the event has expired")

	for attempt := 1; time.Now().Before(expiry) && !errors.As(failure, new(permanentError)); attempt++ {
		if attempt > 1 {
			busy, _ := errors.AsType[busyError](failure)
			log.WarnContext(ctx, "webhook request failed; retrying", "attempt", attempt-1, "err", failure)
			s.readFor(ctx, min(max(backoff.Next(), busy.retryAfter), time.Hour))
		}

		if err := s.holds(ctx); err != nil {
			return err
		}

		limited, cancel := context.WithTimeout(ctx, webhookTimeout)
		failure = s.Endpoint.post(limited, n.Key, attempt, body)

		cancel()

		if failure == nil {
			return nil
		}
	}

	log.ErrorContext(ctx, "dropped a webhook notification", "text", n.Text, "err", failure)

	return nil
}

// holds fails if ctx is done or another node has taken the cursor.
func (s *webhookSender) holds(ctx context.Context) error {
	if notes.Webhook.Current(s.Cluster) != s.stored {
		return errors.New("another node has taken over")
	}

	return context.Cause(ctx)
}

// store writes the cursor, unless another node has written it since.
func (s *webhookSender) store(ctx context.Context) (err error) {
	s.stored, err = s.stored.Update(ctx, s.Cluster, s.cursor)

	return err
}
