// Command chartcheck lints and renders a Helm chart, decodes the result strictly into the
// Kubernetes API types, and prints the objects as a JSON array.
//
//	chartcheck [-name RELEASE] [-upgrade] CHART_DIR [KEY=VALUE...]
//
// Values have the syntax of "helm --set".
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	"helm.sh/helm/v4/pkg/strvals"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"
)

const namespace = "default"

func main() {
	name := flag.String("name", "donation", "name of the Helm release")
	upgrade := flag.Bool("upgrade", false, "render an upgrade instead of an install")

	flag.Parse()

	if flag.NArg() == 0 {
		flag.Usage()
		os.Exit(2)
	}

	objects, err := check(flag.Arg(0), *name, *upgrade, flag.Args()[1:])
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(objects)
	}

	if err != nil {
		fmt.Fprintln(os.Stderr, "chartcheck:", err)
		os.Exit(1)
	}
}

func check(dir, name string, upgrade bool, settings []string) ([]runtime.Object, error) {
	values := map[string]any{}

	for _, s := range settings {
		if err := strvals.ParseInto(s, values); err != nil {
			return nil, fmt.Errorf("value %q: %w", s, err)
		}
	}

	chart, err := loader.Load(dir)
	if err != nil {
		return nil, err
	}

	release := common.ReleaseOptions{Name: name, Namespace: namespace, IsInstall: !upgrade, IsUpgrade: upgrade}

	merged, err := util.ToRenderValues(chart, values, release, nil)
	if err != nil {
		return nil, err
	}

	files, err := engine.RenderWithClientProvider(chart, merged, cluster{})
	if err != nil {
		return nil, err
	}

	for _, m := range lint.RunAll(dir, values, namespace).Messages {
		if m.Severity >= support.WarningSev {
			err = errors.Join(err, m)
		}
	}

	objects, invalid := decodeAll(files)

	return objects, errors.Join(err, invalid)
}

func decodeAll(files map[string]string) (objects []runtime.Object, err error) {
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if path.Ext(file) != ".yaml" {
			continue
		}

		found, invalid := decode(files[file])
		if invalid != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", file, invalid))
		}

		objects = append(objects, found...)
	}

	return objects, err
}

// decode rejects unknown kinds, unknown or repeated fields, and values of the wrong type.
func decode(manifests string) ([]runtime.Object, error) {
	decoder := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	documents := yaml.NewYAMLReader(bufio.NewReader(strings.NewReader(manifests)))

	var objects []runtime.Object

	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return objects, nil
		}

		if err != nil {
			return nil, err
		}

		if strings.Trim(string(document), "- \n") == "" {
			continue
		}

		object, _, err := decoder.Decode(document, nil, nil)
		if err != nil {
			return nil, err
		}

		objects = append(objects, object)
	}
}
