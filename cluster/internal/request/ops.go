package request

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/cookie"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The operations. Each comment names the recipient and its task. Give a new one the next number, and raise lastCode.
var (
	OpStatus       = Op[struct{}, Status]{code: 1}                       // any node: report identity and log progress
	OpPropose      = Op[ProposeBody, ownership.Result]{code: 2}          // leader: append an entry
	OpJoin         = Op[ownership.Join, segue.Incarnation]{code: 3}      // leader: admit the sender
	OpRenew        = Op[RenewBody, GrantBody]{code: 4}                   // leader: renew the sender's lease
	OpCertify      = BareOp[NodeBody]{code: 5}                           // leader: record a confirmed death
	OpLeave        = Op[NodeBody, LeaveBody]{code: 6}                    // leader: remove the drained sender
	OpAsk          = Op[AskBody, AskBody]{code: 7, decode: decodeLarge}  // any node: handle a request of package node
	OpLeases       = Op[struct{}, LeasesBody]{code: 8}                   // leader: list the members' leases
	OpMember       = BareOp[NodeBody]{code: 9}                           // leader: check that the sender is still a member
	OpForceLeave   = BareOp[NodeBody]{code: 10}                          // leader: fence and remove a dead node
	OpCookie       = Op[CookieBody, cookie.Node]{code: 11}               // any node: rotate its cookie, or report its keys
	OpTransfer     = BareOp[NodeBody]{code: 12}                          // leader: transfer leadership
	OpRemove       = Op[NodeBody, bool]{code: 13}                        // leader: remove a fenced node from Raft
	OpCounts       = Op[struct{}, CountsBody]{code: 14}                  // leader: report the process count of each shard
	OpPromise      = BareOp[PromiseBody]{code: 15}                       // any node: let only the sender form a new cluster with it
	OpProfile      = BareOp[ProfileBody]{code: 16, decode: decodeOpenly} // leader: record the sender's profile
	OpResign       = Op[NodeBody, LeaveBody]{code: 17}                   // leader: remove the sender from Raft, despite its shards
	OpCheckpointed = BareOp[NodeBody]{code: 18}                          // leader: record a stop with a checkpoint
	OpLogEnd       = Op[struct{}, LogEndBody]{code: 19}                  // any node: report the position of its last log entry
	OpRecover      = Op[RecoverBody, LogEndBody]{code: 20}               // the survivor with the newest log: begin the next generation
	OpPull         = Op[PullBody, PulledBody]{code: 21}                  // any Raft server: relay the log to an observer
	OpGeneration   = Op[struct{}, GenerationBody]{code: 22}              // a node with the shared store: name the first generation
	OpPredecessor  = Op[NameBody, PredecessorBody]{code: 23}             // any node: name the member that the sender replaces
	OpRestarted    = Op[NodeBody, struct{}]{code: 24}                    // leader: record the death of the sender's previous run
	OpLeaderDied   = Op[NodeBody, struct{}]{code: 25}                    // any node: replace a leader that is confirmed dead
	OpCampaign     = BareOp[CampaignBody]{code: 26}                      // a voter: start an election
	OpRewound      = BareOp[RewoundBody]{code: 27}                       // a member: record that it lacks entries of the sender
	OpProbeDisk    = Op[struct{}, DiskBody]{code: 28}                    // a voter: measure a write to its Raft log
	OpJoining      = BareOp[NodeBody]{code: 29}                          // leader: wait while the sender writes its Join slowly
	OpMissing      = Op[MissingRequest, MissingBody]{code: 30}           // any node: report how long gossip has missed a node
	OpConnects     = Op[struct{}, ConnectsBody]{code: 31}                // a voter: test for a quorum without the sender
	OpClaim        = Op[ClaimBody, string]{code: 32}                     // leader: name the release of the sender's build
)

const lastCode opcode = 32
