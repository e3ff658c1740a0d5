// Package remedy words what an operator can do about a node that cannot join or serve. A node that the Helm chart
// runs has no flags for an operator to change, so it names the commands of Helm and kubectl instead.
package remedy

import (
	"fmt"
	"net"
	"strings"
)

// Terms selects the wording of remedies for the way in which a node is deployed. The zero value stands for a node that is
// configured by its flags.
type Terms struct {
	namespace, release string
	selector           string // selects the chart's pods in a kubectl command
}

// OfChart returns the terms for a cluster that runs as the Helm release "NAMESPACE/RELEASE", or the zero value if
// helmRelease has another form.
func OfChart(helmRelease, cluster string) Terms {
	namespace, release, ok := strings.Cut(helmRelease, "/")
	if !ok || namespace == "" || release == "" {
		return Terms{}
	}

	return Terms{namespace: namespace, release: release, selector: "-l app.kubernetes.io/name=" + cluster}
}

func (t Terms) chart() bool { return t.release != "" }

func (t Terms) kubectl(args string) string {
	return fmt.Sprintf(`"kubectl -n %s %s"`, t.namespace, args)
}

// NobodyForms returns the remedy for nodes that are all configured only to join.
func (t Terms) NobodyForms() string {
	if !t.chart() {
		return "to create a cluster, restart three of them with --expect 3"
	}

	return fmt.Sprintf(`to create an empty cluster, run "helm -n %s upgrade %s CHART --reuse-values --set expect=3" and then %s; `+
		"once it is ready, set expect=auto", t.namespace, t.release, t.kubectl("delete pods "+t.selector))
}

// TooFew returns the remedy for Deployments with fewer pods than are needed to form a cluster. The text is empty or
// begins with a semicolon.
func (t Terms) TooFew(want int) string {
	if !t.chart() {
		return ""
	}

	return "; if there are fewer replicas, run " + t.kubectl(fmt.Sprintf("scale deployments %s --replicas=%d", t.selector, want))
}

// ExpectDiffers returns the remedy for new nodes that disagree on how many nodes form a cluster.
func (t Terms) ExpectDiffers() string {
	if !t.chart() {
		return "start all nodes with the same --expect"
	}

	return "pods read the value expect when they start, so run " + t.kubectl("delete pods "+t.selector)
}

// SilentSeed returns the remedy for a seed, "host:port", that does not respond.
func (t Terms) SilentSeed(seed string) string {
	if !t.chart() {
		return "a cluster may already be running there; if none is, remove the address from --join or restart with --ignore-silent-seeds"
	}

	host, _, _ := net.SplitHostPort(seed)
	if net.ParseIP(host) == nil {
		return "a cluster may already be running there; check the DNS of Kubernetes"
	}

	// The selector protects another workload's pod that has received the address since.
	return "a cluster may still be running there; if that pod is listed for more than a minute and its machine is known to be off, run " +
		t.kubectl("delete pod --force --field-selector status.podIP="+host+" "+t.selector)
}

// RefusingSeed returns the remedy for a seed that exists, but where no node is listening.
func (t Terms) RefusingSeed() string {
	if !t.chart() {
		return "a node may be restarting there with the cluster's state; if none is, remove the address from --join"
	}

	return fmt.Sprintf("a pod that is starting or crashing there may have the cluster's state on its disk; see %s, and to give up "+
		`that state, run %s, after "helm -n %s rollback %s" if it is the latest upgrade that cannot start`,
		t.kubectl("get pods -o wide "+t.selector), t.kubectl("delete replicasets "+t.selector), t.namespace, t.release)
}

// ForeignSeed returns the remedy for a seed with a different cookie.
func (t Terms) ForeignSeed() string {
	const keep = "the cluster that holds the state may be running there; use the same cookie on both nodes, and " +
		`change it only with "segue cookie rotate"; to form a separate cluster, `

	if !t.chart() {
		return keep + "remove the address from --join or restart with --ignore-foreign-seeds"
	}

	return keep + "wait until that pod has stopped, or install the chart under another name"
}

// NoLeader returns the remedy for a node that finds no leader. The text is empty or begins with a semicolon.
func (t Terms) NoLeader() string {
	if !t.chart() {
		return ""
	}

	return "; if most of the voting pods are gone for good, choose a pod that is left of the cluster and run " +
		t.kubectl("exec POD -- /segue raft recover") + ", or the same through a port-forward to 7950"
}

// WithoutSharedStore returns how to lift the requirement of a shared store.
func (t Terms) WithoutSharedStore() string {
	if !t.chart() {
		return "remove --require-shared-store"
	}

	return "keep the state in the pods with the chart's settings.require-shared-store=false"
}

// SlowDisks explains an outage that slow writes to the Raft log prolong.
const SlowDisks = "slow disks delay elections and takeovers; check the volumes of the data directories"
