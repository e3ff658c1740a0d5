//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

var errNotFound = errors.New("not found")

// apiClient polls the API server, because kubectl starts too slowly for that. It need not verify the certificate, because the
// run's network has no other server.
var apiClient = &http.Client{Timeout: time.Minute, Transport: &http.Transport{
	TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 32,
}}

// request calls the API server. The body is YAML or JSON.
func request(ctx context.Context, method, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, apiServer+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}

	req.Header.Set("Authorization", "Bearer "+adminToken)
	req.Header.Set("Content-Type", "application/yaml")

	resp, err := apiClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	content, err := io.ReadAll(resp.Body)

	switch {
	case resp.StatusCode == http.StatusNotFound:
		return nil, fmt.Errorf("%s %s: %w", method, path, errNotFound)
	case resp.StatusCode >= http.StatusMultipleChoices:
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, content)
	}

	return content, err
}

// get reads an object. The fields of T match by name, ignoring case.
func get[T any](ctx context.Context, path string) (T, error) {
	var object T

	content, err := request(ctx, http.MethodGet, path, "")
	if err == nil {
		err = json.Unmarshal(content, &object)
	}

	return object, err
}

type condition struct{ Type, Status, Message string }

type conditions []condition

func (cs conditions) hold(name string) bool {
	return slices.ContainsFunc(cs, func(c condition) bool { return c.Type == name && c.Status == "True" })
}

// A pod has the fields of a Pod that the tests read.
type pod struct {
	Metadata struct {
		Name, UID         string
		Labels            map[string]string
		DeletionTimestamp *time.Time
	}
	Spec struct {
		NodeName   string
		Containers []struct{ Image string }
	}
	Status struct {
		Phase, PodIP      string
		Conditions        conditions
		ContainerStatuses []struct {
			RestartCount     int
			State, LastState containerState
		}
	}
}

type containerState struct {
	Waiting, Terminated struct {
		Reason   string
		ExitCode int
	}
}

func (p pod) name() string      { return p.Metadata.Name }
func (p pod) component() string { return p.Metadata.Labels["app.kubernetes.io/component"] }
func (p pod) terminating() bool { return p.Metadata.DeletionTimestamp != nil }

// ready reports whether the pod is ready and not terminating.
func (p pod) ready() bool { return !p.terminating() && p.Status.Conditions.hold("Ready") }

// release returns the tag of the pod's image.
func (p pod) release() string {
	_, tag, _ := strings.Cut(p.Spec.Containers[0].Image, ":")

	return tag
}

func (p pod) restarts() int {
	if len(p.Status.ContainerStatuses) == 0 {
		return 0
	}

	return p.Status.ContainerStatuses[0].RestartCount
}

func (p pod) String() string {
	return fmt.Sprintf("%s(%s on %s, ready=%t, terminating=%t, restarts=%d)",
		p.name(), p.release(), p.Spec.NodeName, p.ready(), p.terminating(), p.restarts())
}

// where returns the pods that match.
func where(pods []pod, match func(pod) bool) []pod {
	return slices.DeleteFunc(slices.Clone(pods), func(p pod) bool { return !match(p) })
}
