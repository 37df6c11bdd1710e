package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.yaml.in/yaml/v4"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// statefulSet is what these tests need of the one in deploy/kubernetes, and job of a CronJob or a Job there.
type statefulSet struct {
	Metadata struct{ Name string }
	Spec     struct {
		ServiceName string `yaml:"serviceName"`
		Replicas    int
		Template    struct {
			Spec struct {
				Grace      int `yaml:"terminationGracePeriodSeconds"`
				Containers []struct {
					Args  []string
					Ports []struct {
						Name string
						Port int `yaml:"containerPort"`
					}
					Liveness  probe `yaml:"livenessProbe"`
					Readiness probe `yaml:"readinessProbe"`
				}
			}
		}
	}
}

type job struct {
	Spec struct {
		Template podTemplate
		Job      struct {
			Spec struct{ Template podTemplate }
		} `yaml:"jobTemplate"`
	}
}

type podTemplate struct {
	Spec struct{ Containers []struct{ Command []string } }
}

// manifest reads the first object of a kind from a file in deploy/kubernetes.
func manifest[T any](t *testing.T, name, kind string) (object T) {
	t.Helper()
	file, err := os.Open("../../deploy/kubernetes/" + name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for documents := yaml.NewDecoder(file); ; {
		var document yaml.Node
		var is struct{ Kind string }
		if err := errors.Join(documents.Decode(&document), document.Decode(&is)); err != nil {
			t.Fatalf("look for a %s in %s: %v", kind, name, err)
		}
		if is.Kind == kind {
			if err := document.Decode(&object); err != nil {
				t.Fatal(err)
			}
			return object
		}
	}
}

type probe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

// pods plays a StatefulSet: each pod is a process with a name and an address of its own, and with the arguments of the manifest.
type pods struct {
	*cluster.Cluster
	t       *testing.T
	set     statefulSet
	network string // the first three numbers of all addresses
}

func newPods(t *testing.T) *pods {
	t.Helper()
	p := &pods{
		t: t, set: manifest[statefulSet](t, "quorumkv.yaml", "StatefulSet"), network: fmt.Sprintf("127.%d.%d.", 16+rand.IntN(200), rand.IntN(250)),
	}
	p.Cluster = cluster.New(t, cluster.Config{Nodes: -1})
	p.add(p.set.Spec.Replicas)
	return p
}

// add lays out more pods, which do not run.
func (p *pods) add(count int) {
	p.t.Helper()
	for range count {
		i := len(p.Nodes)
		name := fmt.Sprintf("%s-%d", p.set.Metadata.Name, i)
		var args []string
		for _, arg := range p.set.Spec.Template.Spec.Containers[0].Args {
			args = append(args, p.resolve(arg, name, p.address(i)))
		}
		n := p.Add(args...)
		n.Name = name
	}
}

func (p *pods) address(pod int) string { return p.network + strconv.Itoa(10+pod) }

// resolve does what Kubernetes does with an argument, and its name server with the names in it.
func (p *pods) resolve(arg, name, address string) string {
	arg = strings.NewReplacer("$(POD_NAME)", name, "$(POD_NAMESPACE)", "default", "0.0.0.0", address).Replace(arg)
	for i := range 9 {
		arg = strings.ReplaceAll(arg, fmt.Sprintf("%s-%d.%s.default.svc", p.set.Metadata.Name, i, p.set.Spec.ServiceName), p.address(i))
	}
	return arg
}

// passes tells whether a pod passes a probe of the manifest.
func (p *pods) passes(pod int, probe probe) bool {
	for _, port := range p.set.Spec.Template.Spec.Containers[0].Ports {
		if port.Name != probe.Get.Port {
			continue
		}
		response, err := http.Get(fmt.Sprintf("http://%s:%d%s", p.address(pod), port.Port, probe.Get.Path))
		if err != nil {
			return false
		}
		defer response.Body.Close()
		io.Copy(io.Discard, response.Body)
		return response.StatusCode == http.StatusOK
	}
	p.t.Fatalf("no port %q", probe.Get.Port)
	return false
}

func (p *pods) awaitReady() {
	p.t.Helper()
	container := p.set.Spec.Template.Spec.Containers[0]
	for i, n := range p.Nodes {
		testkit.Eventually(p.t, n.Name+" is ready", func() bool { return p.passes(i, container.Readiness) })
		if !p.passes(i, container.Liveness) {
			p.t.Errorf("%s is ready, and would be restarted", n.Name)
		}
	}
}

// loseVolume ends a pod together with its volume. Another one starts with the same name.
func (p *pods) loseVolume(pod int) {
	p.t.Helper()
	n := p.Nodes[pod]
	n.Kill()
	n.Wipe()
	n.Start()
}

// TestPods: all pods start with the arguments of deploy/kubernetes, found one cluster, and one that has lost its volume comes back by itself.
func TestPods(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	p := newPods(t)
	for _, n := range p.Nodes {
		n.Start()
	}
	p.awaitReady()
	put(t, p.Cluster, "key", "value")
	for _, n := range p.Nodes[1:] { // without a majority nobody is ready, and nobody is restarted for it
		n.Stop()
	}
	container := p.set.Spec.Template.Spec.Containers[0]
	if p.passes(0, container.Readiness) || !p.passes(0, container.Liveness) {
		t.Errorf("without a majority: ready %v, alive %v", p.passes(0, container.Readiness), p.passes(0, container.Liveness))
	}
	for _, n := range p.Nodes[1:] {
		n.Start()
	}
	p.awaitReady()
	p.loseVolume(0)
	p.awaitReady()
	if got, err := p.Client(0).Get(t.Context(), "key", clientv3.WithSerializable()); err != nil || len(got.Kvs) != 1 {
		t.Errorf("the new pod has %v, %v", got, err)
	}
}

// TestPodsThroughALife: while clients write, every pod loses its volume once, the set grows to five and shrinks again, and all pods are
// updated in Kubernetes' order. Nothing that was acknowledged is lost.
func TestPodsThroughALife(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t, "takes a minute")
	onlyQuorumKV(t)
	_, seed := newRand(t)
	p := newPods(t)
	first := len(p.Nodes)
	for i := range p.Nodes { // the last one first, and the first one late
		p.Nodes[first-1-i].Start()
		if i == first-2 {
			if _, ok := p.Nodes[first-1].AwaitLog("not a member yet", exitPatience); !ok {
				t.Errorf("%s does not say that it waits", p.Nodes[first-1].Name)
			}
		}
	}
	p.awaitReady()
	load := startLoad(t, p.Cluster, 8, 2, seed)
	for i := range p.Nodes {
		p.loseVolume(i)
		p.awaitReady()
		awaitVoters(t, p.Cluster, first)
		awaitAcks(t, load, 100)
	}

	p.add(2)
	for _, n := range p.Nodes[first:] {
		n.Start()
	}
	p.awaitReady()
	awaitVoters(t, p.Cluster, first+2)
	awaitAcks(t, load, 100)
	p.update()
	awaitAcks(t, load, 100)

	gone := p.Nodes[first:]
	for _, n := range gone {
		n.Stop()
	}
	p.Nodes = p.Nodes[:first]
	awaitAcks(t, load, 100)
	p.removeDead(len(gone))
	awaitVoters(t, p.Cluster, first)
	p.update()
	settle(t, p.Cluster, load)
	if load.Ledger.Acked() == 0 {
		t.Error("nothing was written")
	}
}

// TestPodsRestored: the commands of the jobs in deploy/kubernetes save a cluster, and restore it with data for the first pod alone.
func TestPodsRestored(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	p := newPods(t)
	p.StartAll()
	put(t, p.Cluster, "key", "value")
	backups := t.TempDir()
	run := func(command []string, succeeds bool) toolResult {
		t.Helper()
		var args []string
		for _, arg := range command[1:] {
			arg = strings.NewReplacer("/backups", backups, "/var/lib/quorumkv/data", p.Nodes[0].Dir).Replace(arg)
			args = append(args, p.resolve(arg, "", ""))
		}
		r := runTool(t, quorumctlPath(t), p.Endpoints(0), "", args)
		if (r.code == 0) != succeeds {
			t.Fatalf("%v: exit code %d\n%s%s", args, r.code, r.stdout, r.stderr)
		}
		return r
	}
	loseVolumes := func() {
		for _, n := range p.Nodes {
			n.Kill()
			n.Wipe()
		}
	}
	save := manifest[job](t, "backup.yaml", "CronJob").Spec.Job.Spec.Template.Spec.Containers[0].Command
	run(save, true)
	saved, err := os.ReadDir(backups + "/daily")
	if err != nil || len(saved) != 1 {
		t.Fatalf("saved: %v, %v", saved, err)
	}
	restore := manifest[job](t, "restore/restore.yaml", "Job").Spec.Template.Spec.Containers[0].Command
	source := &restore[slices.Index(restore, "/backups/hourly")]
	*source = "/backups/daily"

	// The backups of the empty cluster continue, for longer than the job keeps snapshots.
	loseVolumes()
	p.StartAll()
	for range 4 {
		run(save, true)
	}
	loseVolumes()
	if r := run(restore, false); !strings.Contains(r.stderr, saved[0].Name()) {
		t.Fatalf("the restore does not name the snapshot from before the loss:\n%s", r.stderr)
	}
	*source += "/" + saved[0].Name()
	run(restore, true)
	p.StartAll()
	for i, n := range p.Nodes {
		if got, err := p.Client(i).Get(t.Context(), "key"); err != nil || len(got.Kvs) != 1 {
			t.Errorf("%s has %v, %v", n.Name, got, err)
		}
	}
	awaitVoters(t, p.Cluster, len(p.Nodes))
}

// update restarts all pods as a rolling update does: the last one first, and each once all others are ready.
func (p *pods) update() {
	p.t.Helper()
	for i := len(p.Nodes) - 1; i >= 0; i-- {
		n, led := p.Nodes[i], p.Leader() == i
		exit := n.Stop()
		if grace := time.Duration(p.set.Spec.Template.Spec.Grace) * time.Second; exit.Code != 0 || exit.Elapsed > grace/2 {
			p.t.Errorf("%s ended with %d after %v, and has %v", n.Name, exit.Code, exit.Elapsed, grace)
		}
		if led && !said(exit.Output, "transferring leadership") {
			p.t.Errorf("%s led, and did not hand over:\n%s", n.Name, lastLines(exit.Output))
		}
		n.Start()
		p.awaitReady()
	}
}

// removeDead does what docs/containers.md says after a set has shrunk.
func (p *pods) removeDead(count int) {
	p.t.Helper()
	remove := func(args ...string) toolResult {
		return runTool(p.t, quorumctlPath(p.t), p.Endpoints(0), "", append([]string{"member", "remove", "--dead"}, args...))
	}
	var plan struct {
		Silent []struct{ Name string }
		Token  string
	}
	testkit.Eventually(p.t, "the leader takes them for silent", func() bool {
		r := remove("-w", "json")
		return r.code == 0 && json.Unmarshal([]byte(r.stdout), &plan) == nil && len(plan.Silent) == count
	})
	if r := remove("--confirm", plan.Token); r.code != 0 {
		p.t.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	if list, err := p.Client(0).MemberList(p.t.Context()); err != nil || len(list.Members) != len(p.Nodes) {
		p.t.Errorf("members: %v, %v", list, err)
	}
}
