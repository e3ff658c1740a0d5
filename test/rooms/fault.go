// Package rooms deploys faulty releases of a chat service to real processes, under skewed writes and with connected
// WebSockets. Each release must be rolled back without the loss of a write. A [Platform] runs the processes.
package rooms

// A Fault is a bug that a release of the service contains.
type Fault string

// These are the faults that a release can have.
const (
	None            Fault = "none"
	BrokenRoute     Fault = "route"      // the route for writes answers with status 500
	BrokenUpgrade   Fault = "upgrade"    // a middleware hides http.Hijacker
	SocketPanic     Fault = "socket"     // a goroutine of each connection panics after a while
	RarePanic       Fault = "panic"      // the handler of one call in 50 panics
	Deadlock        Fault = "deadlock"   // the handler of one call in 50 takes a lock twice
	MemoryLeak      Fault = "memory"     // each write retains a buffer
	GoroutineLeak   Fault = "goroutines" // each write leaves goroutines behind
	DescriptorLeak  Fault = "files"      // each write leaves files open
	BusyLoop        Fault = "busy"       // a poller that the first connection starts never waits
	WrongConversion Fault = "conversion" // a reversible step has the wrong factor
)

// These are faults of the website that cause no status 500.
const (
	Lockout       Fault = "lockout"   // live.Config.Authorize refuses every page
	UnexposedCall Fault = "unexposed" // live.Config.Expose lacks a call
	MissingScript Fault = "script"    // the page names a version of its script that no release has
	RefusedLogin  Fault = "login"     // a rare route answers with status 401
	LostRoute     Fault = "lost"      // that route is not registered
	EmptyPage     Fault = "empty"     // the page has no content
	BrokenRPC     Fault = "rpc"       // a method ends with the grpc-status INTERNAL
)

// These are faults of the feature that a release adds.
const (
	BrokenNewHandler Fault = "new-handler" // its handler returns an undeclared error
	BrokenNewRoute   Fault = "new-route"   // its route answers with status 500
)

// FeatureFaults are those that only a release with [Release].Feature can have.
func FeatureFaults() []Fault { return []Fault{BrokenNewHandler, BrokenNewRoute} }

// ClientFaults are those that show only to clients of the service's own routes.
func ClientFaults() []Fault { return []Fault{BrokenRoute, BrokenUpgrade, SocketPanic} }

// Faults returns the faults that any release can have.
func Faults() []Fault {
	return append(ClientFaults(), RarePanic, Deadlock, MemoryLeak, GoroutineLeak, DescriptorLeak, BusyLoop, WrongConversion,
		Lockout, UnexposedCall, MissingScript, RefusedLogin, LostRoute, EmptyPage, BrokenRPC)
}

// evidence holds a pattern for the reason of each fault's rollback, so that a false alarm does not pass for a detection.
var evidence = map[Fault]string{
	None:            ``, // is never rolled back
	BrokenRoute:     `errors.*/lines`,
	BrokenUpgrade:   `errors.*/live`,
	SocketPanic:     `crashes|no node of release`,
	RarePanic:       `errors.*(vote|panic)`,
	Deadlock:        `(errors|latency).*(vote|hung)`,
	MemoryLeak:      `resources.*heap|latency.*say`,
	GoroutineLeak:   `resources.*goroutines`,
	DescriptorLeak:  `resources.*file descriptors`,
	BusyLoop:        `resources.*CPU`,
	WrongConversion: `answers`,
	Lockout:         `errors: live room.read rejected`,
	UnexposedCall:   `errors: live room.read was missing`,
	MissingScript:   `errors: route GET /assets/`,
	RefusedLogin:    `errors: route POST /login rejected`,
	LostRoute:       `errors: route POST /login was missing`,
	EmptyPage:       `errors: route GET /.* empty`,
	BrokenRPC:       `errors: rpc /rooms.Directory/List failed`,

	BrokenNewHandler: `errors.*shout`,
	BrokenNewRoute:   `errors: route POST /rooms/.*/shouts`,
}

// A Release is one deployment of the service.
type Release struct {
	Version string
	Fault   Fault
	Feature bool // it adds a button with a route and a handler, so shards move before clients
}

// Env returns the variables that select the release and shorten its rollout. All other settings are the shipped ones.
func (r Release) Env() []string {
	env := []string{
		"ROOMS_RELEASE=" + r.Version, "ROOMS_FAULT=" + string(r.Fault), "SEGUE_ROLLOUT_STAGE_TIME=15s", "SEGUE_ROLLOUT_BAKE=30s",
	}

	if r.Feature {
		env = append(env, "ROOMS_FEATURE=on")
	}

	return env
}
