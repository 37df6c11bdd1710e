package kubernetes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestMoveControlPlane moves three control planes that kubeadm has made from etcd to QuorumKV, by both procedures of docs/kubernetes.md.
// Only the image changes in kubeadm's manifest. Every object is the same afterwards.
func TestMoveControlPlane(t *testing.T) {
	needDocker(t)
	own, others := buildImages(t)
	t.Run("takeover", func(t *testing.T) { moveControlPlane(t, own, others, (*machines).takeOver) })
	t.Run("snapshot", func(t *testing.T) { moveControlPlane(t, own, others, (*machines).restoreSnapshot) })
}

// migration replaces etcd by an image, and ends the API server that ran on etcd.
type migration func(m *machines, image string, server *apiserver.Server)

// takeOver changes the image on one node at a time, without waiting for the node to become ready. The API server must write
// again without a restart.
func (m *machines) takeOver(image string, server *apiserver.Server) {
	m.quorumctl("snapshot", "save", filepath.Join(m.t.TempDir(), "etcd.db"))
	for _, c := range m.all {
		c.stop()
		c.pod.Spec.Containers[0].Image = image
		c.run()
	}
	for _, c := range m.all {
		c.awaitStarted()
		if _, err := os.Stat(filepath.Join(c.data(), "member/etcd/snap/db")); err != nil {
			m.t.Errorf("%s has not kept etcd's files: %v", c.name, err)
		}
	}
	secrets := kubernetes.NewForConfigOrDie(server.Client()).CoreV1().Secrets(namespace)
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	retry(ctx, m.t, func() error {
		_, err := secrets.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{GenerateName: "after-"}}, metav1.CreateOptions{})
		return err
	})
	server.Signal(unix.SIGKILL)
	server.AwaitExit(patience)
}

func (m *machines) restoreSnapshot(image string, server *apiserver.Server) {
	t := m.t
	server.Signal(unix.SIGKILL)
	server.AwaitExit(patience)

	var members []string
	for _, c := range m.all {
		members = append(members, c.name+"="+c.peerURL())
	}
	saved, restored := filepath.Join(t.TempDir(), "etcd.db"), filepath.Join(t.TempDir(), "restored")
	m.quorumctl("snapshot", "save", saved)
	m.quorumctl("snapshot", "restore", saved, "--data-dir", restored, "--initial-cluster", strings.Join(members, ","))
	m.quorumctl("snapshot", "since", saved)
	for _, c := range m.all {
		c.stop()
		if err := os.Rename(c.data(), c.data()+".etcd"); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(restored, c.name), c.data()); err != nil {
			t.Fatal(err)
		}
		c.pod.Spec.Containers[0].Image = image
	}
	m.startAll()
}

func moveControlPlane(t *testing.T, own, others string, migrate migration) {
	m := newMachines(t, strings.TrimSuffix(others, "/etcd:3.7.0-0"), "3.7.0-0")
	m.found()
	server := m.apiServer()
	clients := kubernetes.NewForConfigOrDie(server.Client())
	for i := range 200 {
		if _, err := clients.CoreV1().ConfigMaps(namespace).Create(t.Context(), &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("object-%d", i)}, Data: map[string]string{valueKey: strings.Repeat("x", i)},
		}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	before := objectsOf(t, clients)

	migrate(m, own, server)
	clients = kubernetes.NewForConfigOrDie(m.apiServer().Client()) // a new API server has cached nothing from etcd
	after := objectsOf(t, clients)
	for name, want := range before {
		if after[name] != want {
			t.Errorf("%s was %v and is %v", name, want, after[name])
		}
	}
	if len(after) != len(before) {
		t.Errorf("%d objects were moved, and %d are there", len(before), len(after))
	}
	for _, c := range m.all {
		container := c.pod.Spec.Containers[0]
		for name, p := range map[string]*corev1.Probe{"liveness": container.LivenessProbe, "readiness": container.ReadinessProbe} {
			if err := c.probe(p); err != nil {
				t.Errorf("%s of %s: %v", name, c.name, err)
			}
		}
	}
	const keys = "/etc/kubernetes/pki/etcd/" // as in the commands that people type into the pod
	got := docker(t, "exec", m.all[0].container(), "etcdctl", "--endpoints=https://127.0.0.1:2379", "--cacert="+keys+"ca.crt",
		"--cert="+keys+"server.crt", "--key="+keys+"server.key", "endpoint", "health", "--cluster")
	if strings.Count(got, "is healthy") != len(m.all) {
		t.Errorf("etcdctl in the pod: %s", got)
	}
}

// buildImages makes the image of make image-kubeadm, and one with the programs of etcd.
func buildImages(t *testing.T) (own, others string) {
	t.Helper()
	name := fmt.Sprintf("quorumkv-kubeadm-%d", os.Getpid())
	own, others = name+"/etcd:1.0.0", name+"-others/etcd:3.7.0-0"
	buildImage(t, own, cluster.QuorumKV(t).Path, cluster.Quorumctl(t))
	buildImage(t, others, cluster.Etcd(t).Path, cluster.Etcdctl(t)) // the same Dockerfile does for them
	return own, others
}

func buildImage(t *testing.T, name, server, client string) {
	t.Helper()
	programs := t.TempDir()
	for program, as := range map[string]string{server: "quorumkv", client: "quorumctl"} {
		if err := os.Link(program, filepath.Join(programs, as)); err != nil {
			t.Fatal(err)
		}
	}
	docker(t, "build", "--quiet", "--tag", name, "--file", "../../../deploy/kubeadm/Dockerfile", programs)
	t.Cleanup(func() { docker(t, "image", "rm", name) })
}

// found starts the first member, and lets the others join as kubeadm does: each is a learner first.
func (m *machines) found() {
	m.t.Helper()
	m.all[0].run()
	m.all[0].awaitStarted()
	client, err := cluster.NewSecureClient(m.keys.client(), m.all[0].clientURL())
	if err != nil {
		m.t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	for _, c := range m.all[1:] {
		var added *clientv3.MemberAddResponse
		retry(ctx, m.t, func() (err error) {
			added, err = client.MemberAddAsLearner(ctx, []string{c.peerURL()})
			return err
		})
		c.run()
		retry(ctx, m.t, func() error {
			_, err := client.MemberPromote(ctx, added.Member.ID)
			return err
		})
		c.awaitStarted()
	}
}

// retry makes a call until it succeeds, as kubeadm does: etcd refuses changes shortly after another one.
func retry(ctx context.Context, t *testing.T, call func() error) {
	t.Helper()
	for {
		err := call()
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
		sleep(ctx, 100*time.Millisecond)
	}
}

// startAll starts members that know each other.
func (m *machines) startAll() {
	m.t.Helper()
	for _, c := range m.all {
		c.run()
	}
	for _, c := range m.all {
		c.awaitStarted()
	}
}

func (m *machines) apiServer() *apiserver.Server {
	m.t.Helper()
	return apiserver.Start(m.t, m.keys.apiServerConfig(m.clientURLs()))
}

// quorumctl runs a command on the first machine.
func (m *machines) quorumctl(args ...string) {
	m.t.Helper()
	file := func(name string) string { return m.keys.file(m.all[0].name, "etcd/"+name) }
	r := cluster.Run(m.t, cluster.Quorumctl(m.t), append([]string{"--endpoints", m.all[0].clientURL(), "--cacert", file("ca.crt"),
		"--cert", file("server.crt"), "--key", file("server.key")}, args...), patience)
	if r.Code != 0 {
		m.t.Fatalf("quorumctl %s: exit code %d\n%s%s", strings.Join(args, " "), r.Code, r.Stdout, r.Stderr)
	}
}

// objectsOf returns the ConfigMaps of all namespaces with their revisions.
func objectsOf(t *testing.T, clients kubernetes.Interface) map[string]version {
	t.Helper()
	list, err := clients.CoreV1().ConfigMaps("").List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]version{}
	for _, item := range list.Items {
		all[item.Namespace+"/"+item.Name] = version{item.ResourceVersion, fmt.Sprint(item.UID, item.Data)}
	}
	return all
}
