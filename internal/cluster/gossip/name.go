package gossip

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
)

// gossipName returns the name of one run of a node: "name#token", with the start token as 16 hexadecimal digits.
// It never conflicts with the entry of a crashed run. It is part of the wire format.
func gossipName(name segue.NodeName, start uint64) string {
	return fmt.Sprintf("%s#%016x", name, start)
}

// parseGossipName reads what gossipName wrote.
func parseGossipName(s string) (segue.NodeName, uint64, error) {
	node, token, ok := strings.CutLast(s, "#")
	if !ok {
		return segue.NodeName{}, 0, fmt.Errorf("gossip name %q has no start token", s)
	}

	start, err := strconv.ParseUint(token, 16, 64)
	if err != nil || start == 0 || len(token) != 16 {
		return segue.NodeName{}, 0, fmt.Errorf("gossip name %q does not end in a start token of 16 hexadecimal digits", s)
	}

	name, err := segue.ParseNodeName(node)
	if err != nil {
		return segue.NodeName{}, 0, err
	}

	return name, start, nil
}
