// The suite on Kubernetes is a module of its own, so that it is no part of what users of Segue download.
module github.com/segue-cluster/segue/test/platform/kubernetes

go 1.26.0

toolchain go1.26.8

require github.com/segue-cluster/segue v0.0.0

require (
	github.com/vmihailenco/msgpack/v5 v5.3.6 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
	golang.org/x/crypto v0.58.0 // indirect
	golang.org/x/sys v0.49.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace github.com/segue-cluster/segue => ../../..
