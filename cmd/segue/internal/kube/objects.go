package kube

import (
	"slices"
	"strconv"
	"time"
)

const defaultOpsPort = 7951

type metadata struct {
	Name        string            `json:"name"`
	UID         string            `json:"uid"`
	Generation  int64             `json:"generation"`
	Annotations map[string]string `json:"annotations"`
	Owners      []owner           `json:"ownerReferences"`
	Deadline    time.Time         `json:"deletionTimestamp"` // the end of the grace period, zero unless it is stopping
}

type owner struct {
	UID string `json:"uid"`
}

func (m *metadata) belongsTo(parent *metadata) bool {
	return slices.Contains(m.Owners, owner{parent.UID})
}

type deployment struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		Replicas int `json:"replicas"`
		Selector struct {
			Labels map[string]string `json:"matchLabels"`
		} `json:"selector"`
	} `json:"spec"`
	Status struct {
		Generation int64 `json:"observedGeneration"`
		Replicas   int   `json:"replicas"`
		Updated    int   `json:"updatedReplicas"`
		Available  int   `json:"availableReplicas"`
	} `json:"status"`
}

// available reports whether all pods that are not stopping have the current template and are available.
func (d *deployment) available() bool {
	s := d.Status

	return s.Replicas == d.Spec.Replicas && s.Updated == s.Replicas && s.Available == s.Replicas
}

// An object is a ReplicaSet or a pod.
type object struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		Containers []struct {
			Ports []struct {
				Name string `json:"name"`
				Port int    `json:"containerPort"`
			} `json:"ports"`
		} `json:"containers"`
	} `json:"spec"`
	Status struct {
		Phase          string      `json:"phase"`
		Conditions     []condition `json:"conditions"`
		InitContainers []container `json:"initContainerStatuses"`
		Containers     []container `json:"containerStatuses"`
	} `json:"status"`
}

type condition struct {
	Type    string `json:"type"`
	Status  string `json:"status"`
	Message string `json:"message"`
}

type container struct {
	Name     string `json:"name"`
	Restarts int    `json:"restartCount"`
	State    state  `json:"state"`
	Last     state  `json:"lastState"`
}

type state struct {
	Waiting    *cause `json:"waiting"`
	Terminated *cause `json:"terminated"`
}

type cause struct {
	Reason   string `json:"reason"`
	Message  string `json:"message"`
	ExitCode int    `json:"exitCode"`
}

// revision orders the ReplicaSets of a Deployment. A rollback gives an old one the highest.
func (o *object) revision() int {
	n, _ := strconv.Atoi(o.Metadata.Annotations["deployment.kubernetes.io/revision"]) // 0 if it is absent

	return n
}

func (o *object) condition(name string) condition {
	for _, c := range o.Status.Conditions {
		if c.Type == name {
			return c
		}
	}

	return condition{}
}

// ended reports whether a pod has exited for good, or has outlasted its grace period on an unreachable machine.
func (o *object) ended(now time.Time) bool {
	deadline := o.Metadata.Deadline

	return o.Status.Phase == "Failed" || o.Status.Phase == "Succeeded" || (!deadline.IsZero() && now.After(deadline))
}

func (o *object) opsPort() int {
	for _, c := range o.Spec.Containers {
		for _, p := range c.Ports {
			if p.Name == "ops" {
				return p.Port
			}
		}
	}

	return defaultOpsPort
}
