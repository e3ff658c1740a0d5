package gates

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/text/scrub"
)

// Prepare checks the gates of a rollout before it starts, and returns them in the form to store, with
// their credentials encrypted. It tries each URL once. One that fails or cannot be evaluated is an
// error that matches [segue.ErrRefused]; one that has no data yet is a warning.
func (ev *Evaluator) Prepare(ctx context.Context, texts []string) (stored, warnings []string, err error) {
	return ev.prober().prepare(ctx, texts)
}

func (p *prober) prepare(ctx context.Context, texts []string) (stored, warnings []string, err error) {
	if len(texts) > ownership.MaxGates {
		return nil, nil, fmt.Errorf("%d gates, at most %d: %w", len(texts), ownership.MaxGates, segue.ErrBadRequest)
	}

	gates, errs := make([]gate.Gate, len(texts)), make([]error, len(texts))

	for i, text := range texts {
		gates[i], errs[i] = p.protect(strings.TrimSpace(text))
		stored = append(stored, gates[i].String())
	}

	if err := errors.Join(errs...); err != nil {
		return nil, nil, err
	}

	var wg sync.WaitGroup

	notes := make([]string, len(gates))

	for i, g := range gates {
		if g.Check() != "" {
			wg.Go(func() { notes[i], errs[i] = p.try(ctx, g) })
		}
	}

	wg.Wait()

	for _, note := range notes {
		if note != "" {
			warnings = append(warnings, note)
		}
	}

	return stored, warnings, errors.Join(errs...)
}

// protect parses a gate. If the gate uses credentials, from its URL or from gate-credentials-file, protect returns
// it in the encrypted form of [seal].
func (p *prober) protect(text string) (gate.Gate, error) {
	g, err := gate.Parse(text)
	if err != nil || g.Check() == "" {
		return g, err
	}

	creds, err := readCredentials(p.credentialsFile)
	if err != nil {
		return g, fmt.Errorf("%w: %w", err, segue.ErrRefused)
	}

	if g.Ciphertext() == nil && (len(scrub.Secrets(text)) > 0 || creds.cover(text)) {
		text, err = seal(p.sealer, text, creds.cover(text))
		if err != nil {
			return g, err
		}
	}

	if len(text) > ownership.MaxTextLen {
		return g, fmt.Errorf("gate %.60q... takes %d bytes to store, at most %d; move its credentials to gate-credentials-file "+
			"or its query to a recording rule: %w", gate.Display(text), len(text), ownership.MaxTextLen, segue.ErrBadRequest)
	}

	return gate.Parse(text)
}

func (p *prober) try(ctx context.Context, g gate.Gate) (warning string, err error) {
	switch verdict, why, err := p.probe(ctx, g); {
	case err != nil:
		return "", fmt.Errorf("cannot evaluate gate %s: %s: %w", gate.Display(g.String()), err.Error(), segue.ErrRefused)
	case verdict == gate.Fail:
		return "", fmt.Errorf("a gate fails before any shard has moved (%s); fix or omit it: %w", why, segue.ErrRefused)
	case verdict == gate.NoData:
		return "a gate has no data yet: " + why, nil
	}

	return "", nil
}

// Redact returns the gates and the message of a rollout without credentials. Segue 0.1.0 stored both
// in clear text.
func Redact(ro *ownership.Rollout) (gates []string, message string) {
	for _, text := range ro.Gates {
		gates = append(gates, gate.Display(text))
	}

	return gates, scrub.Quoting(ro.Message, ro.Gates)
}
