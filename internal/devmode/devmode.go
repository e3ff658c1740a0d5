// Package devmode is the contract between "segue dev" and the programs that it builds.
//
// Development mode needs both [LinkerFlag] and a [Session] in an environment variable. No setting, variable or
// file enables it in an ordinary build, and a development build that "segue dev" did not start refuses to create a
// node.
package devmode

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
)

// LinkerFlag marks a development build.
const LinkerFlag = "-X=github.com/segue-cluster/segue/internal/devmode.linked=yes"

// variable is the environment variable that holds the [Session]. It does not start with SEGUE_, so that it is not
// mistaken for a node setting.
const variable = "_SEGUE_DEV_SESSION"

// linked is set by [LinkerFlag].
var linked string

// NotifyToken is the key under which a development node reports its admin token on the socket [Session].Notify.
const NotifyToken = "X_SEGUE_TOKEN" //nolint:gosec // the name of a key, not a credential

// Keys of the addresses that a development node reports on its notification socket.
const (
	NotifyAdmin   = "X_SEGUE_ADMIN"
	NotifyGateway = "X_SEGUE_GATEWAY"
	NotifyListen  = "X_SEGUE_LISTEN" // any listener, including those two
)

// A Session holds the settings of one development node.
type Session struct {
	Release  string `json:"release"`
	Name     string `json:"name"`
	DataDir  string `json:"data_dir"`
	Cookie   string `json:"cookie"`   // path of the cookie file
	History  string `json:"history"`  // path of the schema history
	Takeover string `json:"takeover"` // path of the takeover socket
	Notify   string `json:"notify"`   // path of the socket on which the node reports to "segue dev"
}

// Variable returns the environment entry that passes s to a development build.
func (s *Session) Variable() (string, error) {
	b, err := json.Marshal(s)
	if err != nil {
		return "", fmt.Errorf("encode session: %w", err)
	}

	return variable + "=" + string(b), nil
}

// A Mode is the state of a program in development mode. It is safe for concurrent use.
type Mode struct {
	Session

	past History // the history when the program started

	mu      sync.Mutex
	defined History // the schemas that this program has defined
}

var current = sync.OnceValues(func() (*Mode, error) { return load(linked != "", os.Getenv(variable)) })

// Current returns the program's development mode, or nil if it is not in that mode.
func Current() *Mode {
	m, _ := current() // see Err

	return m
}

// Err returns why a development build cannot run.
func Err() error {
	_, err := current()

	return err
}

func load(devBuild bool, session string) (*Mode, error) {
	if !devBuild {
		return nil, nil //nolint:nilnil // a nil Mode means that this is not a development build
	}

	if session == "" {
		return nil, errors.New(`this binary was built by "segue dev" and runs only under it; build a release with "go build"`)
	}

	m := &Mode{defined: History{}}
	if err := json.Unmarshal([]byte(session), &m.Session); err != nil {
		return nil, fmt.Errorf("variable %s: %w", variable, err)
	}

	var err error
	m.past, err = ReadHistory(m.History)
	if err != nil {
		return nil, err
	}

	return m, nil
}
