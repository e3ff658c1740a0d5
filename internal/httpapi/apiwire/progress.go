package apiwire

const (
	// HeaderProgress with the value "true" asks for the progress of long checks instead of a wait for them.
	HeaderProgress = "Segue-Progress"
	// WaitingForChecks begins the detail of the problem that carries this progress.
	WaitingForChecks = "waiting for checks"
)
