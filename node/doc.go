// Package node runs a stateful service. It hosts processes of the kinds that a program
// defines, routes calls to them, and hands them off to other nodes during rollouts and
// shutdowns.
//
// Declare a typed handle for each message with [Declare], or with [DeclareQuery] if it only reads.
// Give the handlers to [NewKind], and the kinds to [Main], which runs the whole program:
//
//	var (
//		Counter = schema.MustDefine[counter]("counter", 1)
//		Add     = node.Declare[add, sum](Counter, "add")
//	)
//
//	func onAdd(t *node.Turn, c *counter, m add) (sum, error) { ... }
//
//	node.Main(node.Service{App: "shop", Kinds: []node.Kind{node.NewKind(Counter, Add.On(onAdd))}})
//
// Call a process through the handle, on any node. [Service].Routes receives the node n:
//
//	total, err := Add.Call(ctx, n, "42", add{By: 1})
//
// A handler's [Turn] has the process's key and the time. Handles also send messages between processes
// ([Handle.Send]), set timers ([Handle.After]) and make a caller's retries safe ([Handle.CallOnce]). The
// compiler checks their message and reply types. [Node.WriteError] turns a call's error into an HTTP response.
//
// Most services need nothing else. The following sections group the other names by task.
//
// # Options of a kind
//
// Besides handlers, [NewKind] takes these options:
//
//   - Create and end processes: [Init], [Loader], [ExpireIdle], [OnActivate], [MaxActivations].
//   - Handle failures: [Errors], [DefaultRetry], [WhenLost].
//   - Override the node's protection of state: [Mirrors], [Durable].
//   - Serve live clients: [Stream.In], [Presence].
//   - Rename the kind, or lock further schemas: [Alias], [WithSchemas].
//   - Let the gates compare more: [Pure], [PureLoader].
//   - Declare intended changes to the gates: [InitChanged], [InitVolatile], [ExpiryChanged].
//   - Tune speed and memory: [NonBlocking], [KeepDecoded], [WithLimits].
//
// # Options of a message
//
// [Declare] and [DeclareQuery] take these options:
//
//   - Restrict its use: [Internal], [MustExist].
//   - Repeat a failed timer or sent message: [Retry].
//   - Change it between releases: [MessageSteps], [ReplySteps], [RenamedFrom], [MustUnderstand].
//   - Declare intended changes to the gates: [Changed], [Volatile].
//
// # Other tasks
//
//   - List and query many processes: [Node.Keys], [QueryHandle.Page].
//   - Follow changes: [QueryHandle.Watch], [DeclareStream], [EventLog], [EachEvent], [QueryWithCursor], [Members].
//   - Name the routes of another router for the gates: [SetRoute], [NameRoutes].
//   - Set a store, a tracer or a hook: [Service].Configure, [Config].
//   - Write your own main function: [LoadConfig] or [RegisterFlags], [BuildRelease], [New], [Signals], and
//     [Node.Serve] or [Node.Run].
//   - End long requests when the node stops: [Stopping].
//   - Test: [Schemas] feeds the state test of package schematest. Package seguetest runs clusters, and
//     single turns through [NewTurnRecorder].
//
// The untyped forms [On], [Query], [Call], [CallOnce], [Ask], [Watch], [Turn.Send] and [Turn.After] match messages
// to handlers at run time. They suit code that cannot know its messages in advance, and can be mixed with handles.
//
// # Processes
//
// A process is one keyed instance of a kind, created by its first message that is not a query.
// Its handlers run one at a time, and each run is a turn. Between turns, a process consists of
// its state, timers and cached replies, and has no goroutine. Handlers should use [Handle.Send]
// rather than block on other processes, and should include [Turn.Token] in external writes.
//
// [Loader] fetches a missing process, [ExpireIdle] ends an unused one, and [OnActivate] ties
// goroutines and connections to it.
//
// # Guarantees
//
// A call takes effect at most once, however often the node retries it. [Handle.CallOnce] extends this
// to the caller's own retries. During a rollout, rollback or abort, no acknowledged change is
// lost, and calls are retried until their deadline. A call that needs a handler which its owner's
// release lacks waits for its shard to move, and fails with [segue.ErrNotYetServed] if no rollout
// can move it. A timer whose handler succeeds takes effect once; see [Retry] for one that fails.
// A process whose state cannot be converted stays on its node and is served there.
//
// # Limitations
//
// By default, each write is synced to disk and mirrored before its reply. If protection is turned off, or if
// every disk with a copy is lost, processes can be lost. The loss is reported, and calls
// to them fail until an operator accepts it or [WhenLost] lets them restart. A handler that
// panics fails only its turn. A handler that crashes the program may crash
// further nodes, because its message is retried: Segue gives up after two crashes, or after five
// for the timers and sent messages of a durable kind.
package node
