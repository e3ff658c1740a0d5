package rooms

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// An Interruptible is a [Platform] that can stop the serving nodes. It replaces or restarts them as it does by itself.
type Interruptible interface {
	Platform

	Interrupt()
}

// TryAfterFailures deploys a faulty release on top of another, stops the serving nodes beside it, and then deploys a fix. It returns
// an error unless only the fix completes its rollout, and has all acknowledged writes.
func TryAfterFailures(ctx context.Context, p Interruptible) (summary string, err error) {
	const fixVersion, interruption = "1.0.3", 20 * time.Second

	t := &trial{Platform: p, clients: newClients()}
	defer t.clients.http.CloseIdleConnections()

	stop, err := t.begin(ctx)
	if err != nil {
		return "", err
	}
	defer stop()

	for _, bad := range []Release{{Version: newVersion, Fault: BrokenRoute}, {Version: "1.0.2", Fault: WrongConversion}} {
		if outcome, err := t.replace(ctx, bad); err != nil {
			return outcome, err
		}
	}

	p.Interrupt()

	if !clock.Pause(ctx, interruption) {
		return "", context.Cause(ctx)
	}

	p.Deploy(Release{Version: fixVersion, Fault: None})

	err = t.until(ctx, "the fix has all clients", func() error { return errors.Join(t.hasSettled(), t.clients.connectedTo(fixVersion)) })
	if err != nil {
		return "", err
	}

	stop()

	all, err := t.Rollouts(ctx)
	if err != nil || len(all) != 3 || all[0].Phase != admin.Completed || !isTo(&all[0], fixVersion) || all[0].From != all[2].From {
		return "", errors.Join(err, fmt.Errorf("want two rejections and a fix that replaces the first release, got %+v", all))
	}

	return t.audit(ctx, all[0].Reason)
}
