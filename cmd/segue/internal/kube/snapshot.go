package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A snapshot is a Deployment with its pods.
type snapshot struct {
	deployment

	current  *object   // the ReplicaSet of the current template, or nil until Kubernetes has acted on the template
	unready  []*object // its pods that are neither ready nor stopping
	new, old int       // the numbers of its ready pods, and of other templates' pods that may be running
}

// read returns a snapshot of a Deployment. It lists the ReplicaSets after it has read the Deployment, so that the list
// includes the ReplicaSet of the observed generation.
func read(ctx context.Context, c Cluster, name string, now time.Time) (*snapshot, error) {
	var (
		s    snapshot
		list struct {
			Items []*object `json:"items"`
		}
	)

	if err := get(ctx, c, &s.deployment, "deployment/"+name); err != nil {
		return nil, err
	}

	if s.Status.Generation < s.Metadata.Generation {
		return &s, nil
	}

	var selector []string
	for _, key := range slices.Sorted(maps.Keys(s.Spec.Selector.Labels)) {
		selector = append(selector, key+"="+s.Spec.Selector.Labels[key])
	}

	if err := get(ctx, c, &list, "replicasets,pods", "--selector="+strings.Join(selector, ",")); err != nil {
		return nil, err
	}

	s.classify(list.Items, now)

	return &s, nil
}

func (s *snapshot) classify(objects []*object, now time.Time) {
	sets := slices.DeleteFunc(slices.Clone(objects), func(o *object) bool { return !o.Metadata.belongsTo(&s.Metadata) })
	if len(sets) == 0 {
		return
	}

	s.current = slices.MaxFunc(sets, func(a, b *object) int { return a.revision() - b.revision() })

	for _, pod := range objects {
		i := slices.IndexFunc(sets, func(set *object) bool { return pod.Metadata.belongsTo(&set.Metadata) })

		switch {
		case i < 0 || pod.ended(now):
		case sets[i] != s.current:
			s.old++
		case !pod.Metadata.Deadline.IsZero():
		case pod.condition("Ready").Status == "True":
			s.new++
		default:
			s.unready = append(s.unready, pod)
		}
	}
}

func get[T any](ctx context.Context, c Cluster, into *T, what ...string) error {
	out, err := c.Output(ctx, append([]string{"get", "--output=json"}, what...)...)
	if err != nil {
		return err
	}

	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("read %s: %w", what[0], err)
	}

	return nil
}
