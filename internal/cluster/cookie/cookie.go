// Package cookie plans the rotation of a cluster's cookie without downtime; services should not import it. The
// plan is a pure function of the nodes' reports.
//
// No node uses a cookie before all accept it, and none rejects the old one before all use the
// new one. There are three steps, and each starts only when every node has completed the
// previous one:
//
//	[Install]  accept the new cookie as well as the old one
//	[Use]      present the new one, still accept the old one
//	[Remove]   accept only the new one
//
// No other state is kept: the next step follows from the keys that the nodes use, accept and
// have on disk. After an interruption, call [Next] again.
//
// The package sees only key IDs, never secrets.
package cookie

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
)

// A Step is one step of a rotation. The numbers are part of the wire format; only append new
// ones.
type Step uint8

// The steps. Zero stands for none.
const (
	Install Step = iota + 1
	Use
	Remove
	Finished // all nodes have only the newest cookie
)

// String returns the name of the step.
func (s Step) String() string {
	switch s {
	case Install:
		return "install"
	case Use:
		return "use"
	case Remove:
		return "remove"
	case Finished:
		return "finished"
	}

	return "none"
}

// A Node is one node's rotation state, with keys given by ID. It is part of the wire format,
// except for ID and Name, which the receiver fills in.
type Node struct {
	ID   segue.NodeID `msgpack:"-"`
	Name string       `msgpack:"-"`

	Uses    string   `msgpack:"u"` // key that it presents
	Accepts []string `msgpack:"a"` // keys that it accepts, Uses first
	File    string   `msgpack:"f"` // the cookie that it would start with
	Next    string   `msgpack:"n"` // the new cookie that an operator has put on its disk, "" for none
	Problem string   `msgpack:"p"` // why the report is incomplete
}

// target returns the cookie that the node should use after the rotation.
func (n *Node) target() string { return cmp.Or(n.Next, n.File) }

// Compare orders nodes by name and id.
func Compare(a, b Node) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), slices.Compare(a.ID[:], b.ID[:]))
}

// Next returns the next step and the key that it concerns. It fails if a node does not
// respond, or if the nodes have different new cookies.
func Next(nodes []Node) (Step, string, error) {
	key := ""
	places := map[string][]string{}

	for i := range nodes {
		n := &nodes[i]
		if n.Problem != "" {
			return 0, "", fmt.Errorf("%s: %s", n.Name, n.Problem)
		}

		key = n.target()
		places[key] = append(places[key], n.Name)
	}

	if len(places) > 1 {
		return 0, "", fmt.Errorf("the nodes do not all have the same new cookie installed (%s)", list(places))
	}

	step := Finished

	for i := range nodes {
		n := &nodes[i]

		switch {
		case !slices.Contains(n.Accepts, key):
			return Install, key, nil
		case n.Uses != key:
			step = Use
		case len(n.Accepts) > 1 && step == Finished:
			step = Remove
		}
	}

	return step, key, nil
}

// Made returns an error that names the first node that has not completed a step.
func Made(s Step, key string, nodes []Node) error {
	for i := range nodes {
		n := &nodes[i]

		if n.Problem != "" {
			return fmt.Errorf("step %s: %s: %s", s, n.Name, n.Problem)
		}

		if done := map[Step]bool{
			Install: slices.Contains(n.Accepts, key), Use: n.Uses == key, Remove: len(n.Accepts) == 1 && n.Uses == key, Finished: true,
		}[s]; !done {
			return fmt.Errorf("step %s: %s has not completed it", s, n.Name)
		}
	}

	return nil
}

// list formats each key with its nodes, shortest list first.
func list(places map[string][]string) string {
	var parts []string

	for key, names := range places {
		slices.Sort(names)
		parts = append(parts, fmt.Sprintf("%s: %s", cmp.Or(key, "none"), strings.Join(names, ", ")))
	}

	slices.SortFunc(parts, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })

	return strings.Join(parts, "; ")
}
