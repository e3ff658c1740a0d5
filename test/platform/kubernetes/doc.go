// Package kubernetes runs the Helm chart on a real Kubernetes cluster, under writes.
//
// The module in the directory kube builds Kubernetes, etcd, CoreDNS, kubectl and Helm into one binary. That takes about
// 25 CPU minutes once; the binary is kept in the user's cache directory. Each run starts a control plane and its
// machines, each with containerd and a kubelet, in namespaces that have no route to any other network. Its processes,
// cgroups and files are removed when it ends or is killed. Several runs can share a host.
//
// The package contains only tests, behind the build tag kubernetes. They need Linux, root, and the Debian packages
// busybox-static, containerd, containernetworking-plugins, curl, iproute2, nftables, postgresql and runc.
//
//	make kubernetes                   # all tests
//	make kubernetes TESTS=GoodDeploy  # those that match
//	go -C test/platform/kubernetes test -tags kubernetes -timeout 1h -parallel 3 -v -run GoodDeploy
//
// A test keeps about a third of a processor busy, and Kubernetes itself half of one. A saturated host fails tests, so three run
// at once; PARALLEL=N changes that.
// The suite has been run only with cgroup v1.
//
// A test that fails leaves its pods, events, logs and status in dist/kubernetes/TEST.
package kubernetes
