package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// Exit codes. Scripts depend on them: never change one.
const (
	exitOK          = 0
	exitUnexpected  = 1
	exitUsage       = 2
	exitRefused     = 3   // the cluster's current state does not allow the request
	exitNotFound    = 4   // also: a filter that nothing matches
	exitUnavailable = 5   // cannot connect, no leader, no quorum; try later
	exitNotAllowed  = 6   // the token or cookie was rejected
	exitTimeout     = 7   // the CLI stopped waiting; the operation continues
	exitFindings    = 8   // segue doctor found something
	exitPaused      = 10  // the rollout waits for an operator
	exitAborted     = 11  // an operator aborted the rollout
	exitRolledBack  = 12  // the rollout was rolled back automatically; the cluster is healthy
	exitFailed      = 13  // the rollout can neither finish nor roll back without an operator
	exitInterrupted = 130 // the CLI was interrupted; a watched operation continues
)

// An exitError ends the program with a code. If err is nil, no error message is printed.
type exitError struct {
	code int
	err  error
	next string // suggested next step, or ""
}

// Error implements error.
func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}

	return e.err.Error()
}

// Unwrap returns the cause.
func (e *exitError) Unwrap() error { return e.err }

func usagef(format string, args ...any) error {
	return &exitError{code: exitUsage, err: fmt.Errorf(format, args...)}
}

// report prints a command's error and returns the exit code.
func (a *app) report(ctx context.Context, cmd *cobra.Command, err error) int {
	if err == nil {
		return exitOK
	}

	code, next := a.classify(ctx, cmd, err)

	e, ok := errors.AsType[*exitError](err)

	switch {
	case !ok && code == exitInterrupted:
		a.Notef("segue: interrupted")
	case !ok || e.err != nil:
		text, _ := explained(err)
		a.Notef("segue: %s", render.Printable(text))
	}

	if next != "" {
		a.Notef("next: %s", render.Printable(next))
	}

	return code
}

// explained returns an error's text without a trailing [segue.ErrRefused] or [segue.ErrNotFound]. Enough reports
// that such a suffix was removed: the text is then specific, and needs no generic advice.
func explained(err error) (text string, enough bool) {
	text = err.Error()

	if errors.Is(err, segue.ErrRefused) {
		//stylecheck:prose only shortens the output, with any wording
		return strings.CutSuffix(text, ": "+segue.ErrRefused.Error())
	}

	if errors.Is(err, segue.ErrNotFound) {
		//stylecheck:prose only shortens the output, with any wording
		return strings.CutSuffix(text, ": "+segue.ErrNotFound.Error())
	}

	return text, false
}

// classify returns the exit code of an error, and what to do about it.
func (a *app) classify(ctx context.Context, cmd *cobra.Command, err error) (code int, next string) {
	help := cmd.CommandPath() + " --help"

	if e, ok := errors.AsType[*exitError](err); ok {
		if e.code == exitUsage && e.err != nil {
			return e.code, help
		}

		return e.code, e.next
	}

	if !a.started { // the flags or arguments were rejected
		return exitUsage, help
	}

	if p, ok := errors.AsType[*admin.ProblemError](err); ok {
		if p.Problem.Status == http.StatusUnauthorized && !p.Problem.Application {
			return exitNotAllowed, "pass the node's admin token with --token-file, SEGUE_TOKEN_FILE or SEGUE_TOKEN"
		}

		if _, enough := explained(err); enough {
			return codeOfStatus(p.Problem.Status), ""
		}

		return codeOfStatus(p.Problem.Status), p.Problem.Next
	}

	switch {
	case ctx.Err() != nil:
		return exitInterrupted, ""
	case errors.Is(err, context.DeadlineExceeded):
		return exitTimeout, ""
	case errors.Is(err, admin.ErrUnreachable) && errors.Is(err, syscall.EACCES): // no permission to open the admin Unix socket
		return exitUnavailable, "run this as the node's user, or as a member of its socket's group"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return exitUnavailable, "pass the CA certificate that signed the node's certificate with --ca-file or SEGUE_CA_FILE"
	case errors.Is(err, admin.ErrUnreachable):
		return exitUnavailable, "set --addr or SEGUE_ADDR to the admin address of a running node, which its --admin sets"
	}

	return exitUnexpected, ""
}

func codeOfStatus(status int) int {
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge:
		return exitUsage
	case http.StatusUnauthorized, http.StatusForbidden:
		return exitNotAllowed
	case http.StatusNotFound, http.StatusGone:
		return exitNotFound
	case http.StatusConflict, http.StatusPreconditionFailed, http.StatusUnprocessableEntity:
		return exitRefused
	case http.StatusServiceUnavailable, http.StatusTooManyRequests, http.StatusBadGateway:
		return exitUnavailable
	case http.StatusGatewayTimeout:
		return exitTimeout
	}

	return exitUnexpected
}
