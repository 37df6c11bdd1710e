// Package chart renders the Helm chart in deploy/chart with Helm's own engine. The manifests in deploy/kubernetes are made from it.
//
// The tests do not cover kubelets or DNS servers.
package chart

import (
	"fmt"
	"strings"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
)

const (
	directory = "../../../deploy/chart"
	release   = "quorumkv"
)

// Rendered has the text that each template makes, by the name of its file.
type Rendered map[string]string

// Render is what `helm install quorumkv deploy/chart` does with these values, short of installing the objects.
func Render(values map[string]any) (Rendered, error) { return renderFor(nil, values) }

// renderFor renders an upgrade in a cluster that the templates can look objects up in, or an installation if cluster is nil.
func renderFor(cluster engine.ClientProvider, values map[string]any) (Rendered, error) {
	return renderIn(cluster, cluster != nil, values)
}

// renderIn renders an upgrade or an installation. Without a cluster, the templates find no objects, as with `helm template`.
func renderIn(cluster engine.ClientProvider, upgrade bool, values map[string]any) (Rendered, error) {
	c, err := loader.Load(directory)
	if err != nil {
		return nil, err
	}
	options := common.ReleaseOptions{Name: release, Namespace: "default", Revision: 1, IsInstall: !upgrade, IsUpgrade: upgrade}
	all, err := util.ToRenderValues(c, values, options, common.DefaultCapabilities)
	if err != nil {
		return nil, err
	}
	var texts map[string]string
	if cluster == nil {
		texts, err = engine.Render(c, all)
	} else {
		texts, err = engine.RenderWithClientProvider(c, all, cluster)
	}
	if err != nil {
		return nil, err
	}
	r := Rendered{}
	for path, text := range texts {
		r[path[strings.LastIndex(path, "/")+1:]] = strings.TrimSpace(text)
	}
	return r, nil
}

const generated = "# Generated from deploy/chart by `make manifests`.\n"

// BackupVolume is the manifest of the backup volume. It is not among the Manifests, so that `kubectl delete -f` on those keeps the backups.
func (r Rendered) BackupVolume() string { return generated + r["backupvolume.yaml"] + "\n" }

// Manifests are the files for `kubectl apply`, by name. They leave out the job that only `helm install --wait` needs.
func (r Rendered) Manifests() map[string]string {
	const needsVolume = "# These jobs need the volume in deploy/kubernetes-volumes/backups.yaml.\n"
	return map[string]string{
		"quorumkv.yaml": generated + fmt.Sprintf("%s\n---\n%s\n---\n%s\n", r["services.yaml"], r["statefulset.yaml"], r["protection.yaml"]),
		"backup.yaml":   generated + needsVolume + strings.TrimPrefix(r["backup.yaml"], "---\n") + "\n",
	}
}
