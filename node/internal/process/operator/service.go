package operator

import (
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// RestoreMessage is the reserved message whose body is a [RestoreStep]. It is part of the wire format.
const RestoreMessage = "$restore"

// A Service runs the commands on one node.
type Service struct {
	Kinds  map[string]*kind.Kind // by primary name, not by alias
	Images *image.Codec
	Offers *bulk.Offers
	Memory *membudget.Pool // may be nil

	// AdmitCopy reserves the memory for encoding a process whole, until done is called. It may be nil.
	AdmitCopy func(host.Process) (done func(), err error)
	// Driver returns the host's handoff driver.
	Driver func() *handoff.Driver
	// Fetch downloads a large value that a node holds ready in its [bulk.Offers].
	Fetch func(ref *bulk.Ref) ([]byte, error)
}

// Commands returns the commands to register with the host.
func (o *Service) Commands() []host.Command {
	return []host.Command{
		host.NewCommand(handoff.MessageBackup, host.Observes, host.Always, o.backUp).EvenIfHeld(),
		host.NewCommand(RestoreMessage, host.Writes, host.Always, o.runRestoreStep),
		host.NewCommand(handoff.MessageRecover, host.Writes, host.Always, o.runRecoverStep),
		host.NewCommand(handoff.MessageDescribe, host.Observes, host.Always, o.describe),
		host.NewCommand(handoff.MessageRepair, host.Writes, host.Unstaged, o.repair),
	}
}

// offer lets another node fetch a value once.
func (o *Service) offer(b []byte) *bulk.Ref { return o.Offers.Add(o.Driver().Self().Node, b) }
