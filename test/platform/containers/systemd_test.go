//go:build container && engine

package containers_test

import (
	"errors"
	"strings"
)

// boot gives systemd a writable cgroup tree and a new boot ID in an unprivileged container.
const boot = `
umount --recursive /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup
cp /proc/sys/kernel/random/uuid /run/boot-id && mount --bind /run/boot-id /proc/sys/kernel/random/boot_id
mount --make-rshared /
exec /sbin/init`

// install is the script that installs the service as the deployment guide describes.
const install = `
useradd --system donation
install -d -o donation /etc/donation
install -D -t /usr/local/lib/donation /src/dist/image/donation-*
install /src/dist/image/segue /usr/local/bin
segue cookie gen /etc/donation/cookie && chown donation /etc/donation/cookie
cp /src/deploy/systemd/donation@.service /etc/systemd/system
install -o donation -m 600 /dev/null /etc/donation/gateway-token
echo ` + gatewayToken + ` >/etc/donation/gateway-token`

// startDonation shortens the rollout, and starts the first release.
const startDonation = `
mkdir /etc/systemd/system/donation@.service.d
printf '[Service]\nEnvironment=SEGUE_ROLLOUT_STAGE_TIME=3s SEGUE_ROLLOUT_BAKE=3s SEGUE_ROLLOUT_GATES=answers,errors SEGUE_ROLLOUT_RESOURCES=false\n' \
	>/etc/systemd/system/donation@.service.d/short.conf
systemctl daemon-reload
systemctl enable --now donation@1.0.0`

func shell(script string) []string { return []string{"docker", "exec", "machine", "sh", "-ec", script} }

// bootMachine starts a container with systemd, the programs and the unit.
func bootMachine(e *engine) (ip string) {
	e.run("docker", "run", "--detach", "--tty", "--name", "machine", "--hostname", "machine", "--env", "container=docker",
		"--cgroupns", "private", "--cap-add", "SYS_ADMIN", "--security-opt", "seccomp=unconfined", "--stop-signal", "SIGRTMIN+3",
		"--cpu-shares", "4096", // it runs systemd, the journal and two nodes
		"--tmpfs", "/run", "--tmpfs", "/run/lock", "--volume", e.root+":/src:ro", "debian-systemd", "sh", "-ec", boot)

	e.t.Cleanup(func() {
		if e.t.Failed() {
			out, _ := e.try(shell("journalctl --no-pager --lines 200 --unit 'donation@*'")...)
			e.t.Log(out)

			// A dump of goroutines may have displaced these lines. Each is logged alone, so that CI's summary shows it.
			out, _ = e.try(shell("journalctl --no-pager --unit 'donation@*' | grep -E -B 1 'systemd.1.:|ERROR|panic:' | tail -n 30")...)
			for line := range strings.SplitSeq(out, "\n") {
				e.t.Log(line)
			}
		}
	})

	e.until("systemd has booted", shell("systemctl is-active basic.target")...)
	e.run(shell(install)...)

	// The container is alone in its network, so it has this address after a reboot too.
	return e.run("docker", "inspect", "--format", "{{.NetworkSettings.IPAddress}}", "machine")
}

// deploy/systemd/donation@.service keeps the state through an upgrade, a rollback, an upgrade in the
// wrong order and reboots.
func testSystemd(e *engine) {
	e.run("docker", "import", "dist/systemd.tar", "debian-systemd")
	ip := bootMachine(e)
	e.run(shell(startDonation)...)

	traffic, check := e.write([]string{ip + ":8080"})

	step := func(script string) {
		e.t.Helper()
		e.run(shell(script)...)
		traffic.goesOn(e.t, patience, "after "+script)
	}

	reboot := func() {
		e.t.Helper()
		e.run("docker", "restart", "--time", "120", "machine")
		e.until("systemd has booted", shell("systemctl is-active basic.target")...)
	}

	step("systemctl enable --now donation@1.0.1 && systemctl disable --now donation@1.0.0")
	step("systemctl enable --now donation@1.0.0 && systemctl disable --now donation@1.0.1")

	e.run(shell("systemctl disable --now donation@1.0.0; systemctl enable --now --no-block donation@1.0.1")...)
	e.await("the new instance refuses to start without the state", func() error {
		if !strings.Contains(e.run(shell("journalctl --no-pager --unit donation@1.0.1")...), "/donation/1.0.0 holds the state") {
			return errors.New("its log does not name the directory")
		}

		return nil
	})

	// Both are enabled at the reboot, and only the older one has state.
	e.run(shell("systemctl enable donation@1.0.0")...)
	reboot()
	e.until("the new instance has taken over", shell("systemctl is-active donation@1.0.1")...)
	step("systemctl stop donation@1.0.0")

	// Both are still enabled, and now only the newer one has state.
	reboot()
	traffic.goesOn(e.t, patience, "after the second reboot")
	check()
}
