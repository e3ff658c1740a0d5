package wiretext

import (
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
)

const parkedUntil = ", which is parked until a release can: "

// Parked begins the error for a process whose state this release cannot read. The cause follows directly.
func Parked(process segue.Address) string {
	return "this release cannot read " + process.String() + parkedUntil
}

// ParkedAdvice follows the cause in the error that [Parked] begins.
const ParkedAdvice = "its state is safe, so do not reset it; start a node of a release that can read it"

// IsParked recognizes [Parked]. Parked and poisoned processes share the code of [segue.ErrPoisoned].
func IsParked(detail string) bool { return strings.Contains(detail, parkedUntil) }

// MayHaveRun reports whether an error wrapped [segue.ErrOutcomeUnknown], even if it has another code.
func MayHaveRun(detail string) bool { return strings.Contains(detail, segue.ErrOutcomeUnknown.Error()) }

// NotYetServed reports whether an error wrapped [segue.ErrNotYetServed], even if it has another code, as that of a handler does.
func NotYetServed(detail string) bool { return strings.Contains(detail, segue.ErrNotYetServed.Error()) }

// PoisonRequest appears in the error of a request that may have crashed the nodes that ran it, and must not be retried.
const PoisonRequest = "it may have ended them"

// IsPoisonRequest recognizes [PoisonRequest].
func IsPoisonRequest(detail string) bool { return strings.Contains(detail, PoisonRequest) }

const handlerOf = "the handler of "

// HandlerCrash begins the error of a turn whose handler panicked or called runtime.Goexit.
func HandlerCrash(message string) string { return fmt.Sprintf("%s%q", handlerOf, message) }

// IsHandlerCrash recognizes [HandlerCrash] for the messages whose names begin with prefix.
func IsHandlerCrash(detail, prefix string) bool {
	return strings.HasPrefix(detail, handlerOf+`"`+prefix)
}

// StateKept ends the stored description of a panic after which the process's state was kept.
const StateKept = "; its state was kept, and may be half changed"

// CutStateKept removes [StateKept], and reports whether it was present.
func CutStateKept(description string) (cause string, kept bool) {
	return strings.CutSuffix(description, StateKept)
}

// InvalidState begins the error for a repair whose result is invalid.
//
// Kept for 0.7.0: that release takes a patch that is refused with another text for one that the owner cannot decode.
const InvalidState = "invalid state for"

// BackupRunning begins the error of a node that takes part in another backup.
const BackupRunning = "another backup is running"

// IsBackupRunning recognizes [BackupRunning].
func IsBackupRunning(detail string) bool { return strings.Contains(detail, BackupRunning) }

// A Doubt begins the stored reason of a dead letter that an operator must judge after a partial restore.
type Doubt string

// The doubts.
const (
	DoubtfulDelivery Doubt = "restored from a backup without its receiver, which may have received it since"
	DoubtfulSender   Doubt = "not in the restored backup; discard it if its sender was restored too"
)

// Begins reports whether a dead letter's reason starts with d.
func (d Doubt) Begins(reason string) bool { return strings.HasPrefix(reason, string(d)) }

const waitsFor = "; it waits for the queues "

// WaitsFor ends the refusal of a sent message whose receiver cannot send. The tags, without spaces, stand for processes.
func WaitsFor(tags []string) string { return waitsFor + strings.Join(tags, " ") }

// CutWaitsFor reverses [WaitsFor].
func CutWaitsFor(detail string) (cause string, tags []string) {
	cause, list, _ := strings.CutLast(detail, waitsFor)

	return cause, strings.Fields(list)
}
