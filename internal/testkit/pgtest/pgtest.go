//go:build unix

// Package pgtest starts a private PostgreSQL server on loopback, for tests with the build tag
// postgres. It uses the programs of Debian's postgresql package, or those on the path.
package pgtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/ports"
)

const startTimeout = 2 * time.Minute

// supervise is a shell script that runs a server, waits until standard input closes, and then sends the server the
// signal named by $0. The input also closes if the test is killed. SIGQUIT makes PostgreSQL stop as in a crash,
// with recovery at the next start.
const supervise = `"$@" & read -r _; kill -"$0" $!; wait`

// A Server is a PostgreSQL server that lives until the end of a test.
type Server struct {
	DSN      string // the connection string for the database "postgres"
	Addr     string // host and port
	Password string // the random password of the superuser "segue"

	tb        testing.TB
	bin, dir  string
	owner     *syscall.Credential // the user that runs the server if the test runs as root, which PostgreSQL refuses; else nil
	databases atomic.Int64
	process   *exec.Cmd
	stdin     io.Closer
}

// Start creates and starts a server. It fails the test if PostgreSQL is not installed.
func Start(tb testing.TB) *Server {
	tb.Helper()

	s := newServer(tb, rand.Text())
	s.write("password", s.Password)
	s.run("initdb", "--pgdata=data", "--username=segue", "--pwfile=password",
		"--auth=scram-sha-256", "--encoding=UTF8", "--no-locale", "--no-sync")
	s.Restart()

	return s
}

// newServer returns a server that has an address and an empty directory.
func newServer(tb testing.TB, password string) *Server {
	tb.Helper()

	s := &Server{tb: tb, bin: programs(tb), Password: password}

	addrs, err := ports.Free(1)
	s.check(err)

	s.Addr = addrs[0]
	s.DSN = s.dsn("postgres")

	dir, err := os.MkdirTemp("", "segue-postgres-") //nolint:usetesting // the server may run as a user who cannot enter tb.TempDir
	s.check(err)

	s.dir = dir

	tb.Cleanup(func() {
		s.Crash()
		s.check(os.RemoveAll(dir))
	})

	if os.Geteuid() == 0 {
		s.owner = unprivileged(tb)
		s.check(os.Chown(dir, int(s.owner.Uid), int(s.owner.Gid)))
	}

	return s
}

// write creates a file that the server's programs can read.
func (s *Server) write(name, text string) {
	s.tb.Helper()

	path := filepath.Join(s.dir, name)
	s.check(os.WriteFile(path, []byte(text), 0o600))

	if s.owner != nil {
		s.check(os.Chown(path, int(s.owner.Uid), int(s.owner.Gid)))
	}
}

// NewDatabase creates an empty database and returns its connection string.
func (s *Server) NewDatabase() string {
	s.tb.Helper()

	name := fmt.Sprintf("test%d", s.databases.Add(1))
	s.Exec(s.DSN, "CREATE DATABASE "+name)

	return s.dsn(name)
}

// Exec runs SQL with psql, and returns the rows without headings.
func (s *Server) Exec(dsn, sql string) string {
	s.tb.Helper()

	return s.run("psql", "--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--dbname="+dsn, "--command="+sql)
}

// Crash stops the server abruptly, if it is running.
func (s *Server) Crash() {
	if s.process != nil {
		_ = s.stdin.Close()
		_ = s.process.Wait() // the exit status of an aborted server says nothing
		s.process = nil
	}
}

// Restart starts the server again at the same address, and waits until it accepts connections.
func (s *Server) Restart() {
	s.tb.Helper()
	s.Crash()

	log, err := os.Create(filepath.Join(s.dir, "log"))
	s.check(err)

	defer log.Close()

	host, port, _ := net.SplitHostPort(s.Addr)
	cmd := s.command("/bin/sh", "-c", supervise, "QUIT", filepath.Join(s.bin, "postgres"), "-D", "data", "-h", host, "-p", port, "-k", "")
	cmd.Stdout, cmd.Stderr = log, log

	s.stdin, err = cmd.StdinPipe()
	s.check(err)
	s.check(cmd.Start())
	s.process = cmd

	s.await("PostgreSQL to start", func() bool { return s.accepts(host, port) })
}

func (s *Server) accepts(host, port string) bool {
	return s.command(filepath.Join(s.bin, "pg_isready"), "-h", host, "-p", port).Run() == nil
}

func (s *Server) dsn(database string) string {
	return fmt.Sprintf("postgres://segue:%s@%s/%s?sslmode=disable", s.Password, s.Addr, database)
}

func (s *Server) command(path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(context.WithoutCancel(s.tb.Context()), path, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.owner}

	return cmd
}

func (s *Server) run(program string, args ...string) string {
	s.tb.Helper()

	out, err := s.command(filepath.Join(s.bin, program), args...).CombinedOutput()
	if err != nil {
		s.tb.Fatalf("%s: %v\n%s", program, err, out)
	}

	return string(out)
}

func (s *Server) check(err error) {
	s.tb.Helper()

	if err != nil {
		s.tb.Fatalf("failed to set up PostgreSQL: %v", err)
	}
}

// programs returns the directory of PostgreSQL's programs.
func programs(tb testing.TB) string {
	tb.Helper()

	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		return filepath.Dir(found[len(found)-1])
	}

	path, err := exec.LookPath("initdb")
	if err != nil {
		tb.Fatalf("PostgreSQL is not installed (on Debian: apt-get install postgresql): %v", err)
	}

	return filepath.Dir(path)
}

func unprivileged(tb testing.TB) *syscall.Credential {
	tb.Helper()

	account, err := user.Lookup("nobody")
	if err != nil {
		tb.Fatalf("failed to find an unprivileged user for PostgreSQL: %v", err)
	}

	uid, _ := strconv.Atoi(account.Uid) // numeric on Unix
	gid, _ := strconv.Atoi(account.Gid)

	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}
