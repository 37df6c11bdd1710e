package kubernetes

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// machines are control planes that kubeadm has set up, as far as etcd goes: a container for each, in a network that leads nowhere else.
type machines struct {
	t    *testing.T
	name string // of the network, and the first part of all names of containers
	keys pki
	dir  string
	all  []*machine
}

// machine has the static pod that kubeadm writes. What kubelet does with it is done here.
type machine struct {
	*machines
	name, address string
	pod           corev1.Pod
}

// newMachines makes certificates and static pods for three control planes. kubeadm adds /etcd to the name of the repository.
func newMachines(t *testing.T, repository, tag string) *machines {
	t.Helper()
	m := &machines{t: t, name: fmt.Sprintf("quorumkv-kubeadm-%d", os.Getpid()), keys: newPKI(t), dir: t.TempDir()}
	subnet := fmt.Sprintf("198.18.%d.", rand.IntN(256)) // of a block for tests, which no machine outside uses
	docker(t, "network", "create", "--internal", "--subnet", subnet+"0/24", m.name)
	t.Cleanup(func() { docker(t, "network", "rm", m.name) })
	var members []string
	for i := range 3 {
		c := &machine{machines: m, name: fmt.Sprintf("cp%d", i+1), address: subnet + fmt.Sprint(i+11)}
		m.all = append(m.all, c)
		m.keys.member(c.name, c.address)
		members = append(members, c.name+"="+c.peerURL())
		settings := fmt.Sprintf("etcd: {local: {imageRepository: %s, imageTag: %s}}", repository, tag)
		if i > 0 { // what kubeadm join writes
			settings = fmt.Sprintf(`etcd:
  local:
    imageRepository: %s
    imageTag: %s
    extraArgs:
    - {name: initial-cluster, value: "%s"}
    - {name: initial-cluster-state, value: existing}`, repository, tag, strings.Join(members, ","))
		}
		c.pod = c.staticPod(settings)
	}
	return m
}

func (c *machine) clientURL() string { return "https://" + c.address + ":2379" }
func (c *machine) peerURL() string   { return "https://" + c.address + ":2380" }
func (c *machine) container() string { return c.machines.name + "-" + c.name }
func (c *machine) data() string      { return filepath.Join(c.dir, c.name) }

func (m *machines) clientURLs() (urls []string) {
	for _, c := range m.all {
		urls = append(urls, c.clientURL())
	}
	return urls
}

// staticPod is /etc/kubernetes/manifests/etcd.yaml.
func (c *machine) staticPod(settings string) (pod corev1.Pod) {
	c.t.Helper()
	written := c.t.TempDir()
	c.t.Setenv("KUBEADM_INIT_DRYRUN_DIR", written)
	initPhase(c.t, c.name, c.address, settings, "etcd", "local", "--dry-run")
	text, err := os.ReadFile(filepath.Join(written, "etcd.yaml"))
	if err == nil {
		err = yaml.UnmarshalStrict(text, &pod)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return pod
}

// run starts the pod's container.
func (c *machine) run() {
	c.t.Helper()
	container := c.pod.Spec.Containers[0]
	args := []string{"run", "--detach", "--name", c.container(), "--network", c.machines.name, "--ip", c.address}
	host := map[string]string{"etcd-data": c.data(), "etcd-certs": c.keys.file(c.name, "etcd")}
	for _, mount := range container.VolumeMounts {
		args = append(args, "--volume", host[mount.Name]+":"+mount.MountPath)
	}
	args = append(args, "--entrypoint", container.Command[0], container.Image)
	docker(c.t, append(args, container.Command[1:]...)...)
	c.t.Cleanup(func() {
		if c.t.Failed() {
			out, _ := exec.Command("docker", "logs", "--tail", "30", c.container()).CombinedOutput() // it may be gone
			c.t.Logf("=== %s\n%s", c.container(), out)
		}
		c.remove()
	})
}

// awaitStarted waits until the startup probe succeeds, which is when kubelet begins with the others.
func (c *machine) awaitStarted() {
	c.t.Helper()
	var err error
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		if err = c.probe(c.pod.Spec.Containers[0].StartupProbe); err == nil {
			return
		}
	}
	c.t.Fatalf("%s does not pass its startup probe: %v", c.name, err)
}

// stop ends the container as kubelet does when the manifest is gone.
func (c *machine) stop() {
	c.t.Helper()
	docker(c.t, "stop", "--time", "30", c.container())
	c.remove()
}

func (c *machine) remove() {
	exec.Command("docker", "rm", "--force", "--volumes", c.container()).Run() // it may be gone
}

// probe asks what kubelet asks, from the network that the pod shares with its machine.
func (c *machine) probe(p *corev1.Probe) error {
	port := p.HTTPGet.Port.IntVal
	for _, named := range c.pod.Spec.Containers[0].Ports {
		if named.Name == p.HTTPGet.Port.StrVal {
			port = named.ContainerPort
		}
	}
	pid := docker(c.t, "inspect", "--format", "{{.State.Pid}}", c.container())
	client := http.Client{Timeout: time.Duration(p.TimeoutSeconds) * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return dialIn(ctx, "/proc/"+pid+"/ns/net", network, address)
		},
	}}
	response, err := client.Get(fmt.Sprintf("http://%s:%d%s", p.HTTPGet.Host, port, p.HTTPGet.Path))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

// dialIn connects from another network namespace. The thread that enters it ends afterwards.
func dialIn(ctx context.Context, namespace, network, address string) (conn net.Conn, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		var file *os.File
		if file, err = os.Open(namespace); err != nil {
			return
		}
		defer file.Close()
		if err = unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
		}
	}()
	<-done
	return conn, err
}

// docker runs a command of the engine and returns what it printed.
func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// needDocker skips the test where no engine runs.
func needDocker(t *testing.T) {
	t.Helper()
	if out, err := exec.Command("docker", "version", "--format", "{{.Server.Version}}").CombinedOutput(); err != nil {
		t.Skipf("no Docker engine answers: %v\n%s", err, out)
	}
}
