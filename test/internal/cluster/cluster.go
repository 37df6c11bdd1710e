package cluster

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Config describes a cluster. The zero value is three nodes of the selected server.
type Config struct {
	Nodes   int      // default 3; negative: none, and Add lays them out
	Program Program  // default Server(t)
	Flags   []string // added to every node's command line, after the harness's own
	Token   string   // initial-cluster-token; default "quorumkv-test"
	// TLS is what the harness's own clients show and accept where a node's URL begins with https.
	TLS *tls.Config
	// User and Password are with whom the harness's own clients log in, once the cluster has users.
	User, Password string
	// Secure: all URLs begin with https.
	Secure bool
	// NodeFlags are added to the command line of one node, as its certificates are its own.
	NodeFlags func(name string) []string
	// Movable: members reach each other through sockets beside their data directories, named without the path that leads
	// there. The directories then name no port and no folder of this machine, and can be opened elsewhere.
	Movable bool
	// Distance is how long a message takes from member to member; 0: as long as it does on this machine.
	Distance time.Duration
	// Wrapper is like Host.Enter, for nodes on loopback.
	Wrapper []string
	// InMemory: data directories are in memory, where the machine has room there. This is for tests of answers alone: they wait for no
	// disk, and leave it to the tests that are about one.
	InMemory bool
	// Host places a node on a host of its own, for example one from package hosts. By default all nodes share loopback.
	Host func(name string) Host
}

// Host is a network namespace in which a node runs, on etcd's default ports.
type Host struct {
	IP    string
	Name  string   // optional: a DNS name, which the node advertises while it listens on all addresses
	Enter []string // a command that executes its further arguments in the namespace, without forking
}

// Cluster is a set of nodes that know each other.
type Cluster struct {
	Nodes   []*Node
	Program Program

	t       T
	cfg     Config
	root    string // of all data directories
	names   int    // given so far
	tls     *tls.Config
	mu      sync.Mutex
	clients map[string]*clientv3.Client // by joined endpoints
}

// logLinesEnv sets how many lines of each node's log a failed test prints.
const logLinesEnv = "QUORUMKV_TEST_LOG_LINES"

// New lays out a cluster: ports, directories, command lines. No process is started.
func New(t T, cfg Config) *Cluster {
	t.Helper()
	if cfg.Nodes == 0 {
		cfg.Nodes = 3
	}
	if cfg.Program.Path == "" {
		cfg.Program = Server(t)
	}
	if cfg.Token == "" {
		cfg.Token = "quorumkv-test"
	}
	c := &Cluster{t: t, Program: cfg.Program, tls: cfg.TLS, clients: map[string]*clientv3.Client{}, cfg: cfg}
	if cfg.InMemory {
		c.root = memory(t)
	} else {
		c.root = t.TempDir()
	}
	var members []string
	for range cfg.Nodes {
		n := c.layOut()
		members = append(members, n.Name+"="+n.peerURL)
	}
	for _, n := range c.Nodes {
		n.args = append([]string{
			"--initial-cluster=" + strings.Join(members, ","), "--initial-cluster-state=new", "--initial-cluster-token=" + cfg.Token,
		}, n.args...) // cfg.Flags come later, and count
	}
	t.Cleanup(c.close)
	return c
}

// Add lays out one more node. It is none of the first members: flags say how it comes to them.
func (c *Cluster) Add(flags ...string) *Node {
	c.t.Helper()
	n := c.layOut()
	n.Set(flags...)
	return n
}

// layOut gives the next node its ports, its directory and its command line.
func (c *Cluster) layOut() *Node {
	c.t.Helper()
	scheme := "http://"
	if c.cfg.Secure {
		scheme = "https://"
	}
	c.names++
	n := &Node{
		Name:    "n" + strconv.Itoa(c.names),
		t:       c.t,
		tls:     c.cfg.TLS,
		program: c.cfg.Program,
		work:    c.root,
		enter:   c.cfg.Wrapper,
	}
	var host Host
	if c.cfg.Host != nil {
		host = c.cfg.Host(n.Name)
		address := cmp.Or(host.Name, host.IP)
		n.ClientAddr, n.PeerAddr, n.enter = address+":2379", address+":2380", host.Enter
	} else {
		n.ClientAddr = fmt.Sprintf("127.0.0.1:%d", ReservePort(c.t))
		n.PeerAddr = fmt.Sprintf("127.0.0.1:%d", ReservePort(c.t))
	}
	n.peerURL = scheme + n.PeerAddr
	listen := n.peerURL
	if c.cfg.Distance > 0 {
		n.peerURL = scheme + relay(c.t, n.PeerAddr, c.cfg.Distance)
	}
	if c.cfg.Movable {
		n.PeerAddr = n.Name + ".sock"
		n.peerURL = "unix://" + n.PeerAddr
		listen = n.peerURL
	}
	n.Dir = filepath.Join(c.root, n.Name)
	if err := os.Mkdir(n.Dir, 0o700); err != nil {
		c.t.Fatalf("make data directory: %v", err)
	}
	n.args = append([]string{
		"--name=" + n.Name,
		"--data-dir=" + n.Dir,
		"--listen-client-urls=" + scheme + n.ClientAddr,
		advertise + scheme + n.ClientAddr,
		"--listen-peer-urls=" + listen,
		"--initial-advertise-peer-urls=" + n.peerURL,
	}, c.cfg.Flags...)
	if host.Name != "" {
		n.Set("--listen-client-urls="+scheme+"0.0.0.0:2379", "--listen-peer-urls="+scheme+"0.0.0.0:2380")
	}
	if c.cfg.NodeFlags != nil {
		n.args = append(n.args, c.cfg.NodeFlags(n.Name)...)
	}
	if !c.cfg.Program.IsEtcd() {
		n.args = append([]string{"--disk-ballast-bytes=67108864"}, n.args...) // tests share a disk
	}
	c.Nodes = append(c.Nodes, n)
	c.t.Cleanup(n.End) // also if a test has taken it out of Nodes
	return n
}

// Start lays out a cluster, starts it and waits until every node serves clients.
func Start(t T, cfg Config) *Cluster {
	t.Helper()
	c := New(t, cfg)
	c.StartAll()
	return c
}

// StartAll starts every node that does not run and waits until all are ready.
func (c *Cluster) StartAll() {
	c.t.Helper()
	var fresh []*Node
	for _, n := range c.Nodes {
		if !n.Running() {
			n.Start()
			fresh = append(fresh, n)
		}
	}
	for _, n := range fresh {
		n.AwaitReady()
	}
}

// KillAll sends SIGKILL to every running node before it waits for the first of them.
func (c *Cluster) KillAll() {
	c.t.Helper()
	var dying []*Node
	begin := time.Now()
	for _, n := range c.Nodes {
		if n.Running() {
			n.signal(9)
			dying = append(dying, n)
		}
	}
	for _, n := range dying {
		n.AwaitExit(begin, stopTimeout)
	}
}

// StopAll sends SIGTERM to every running node and waits for all.
func (c *Cluster) StopAll() {
	c.t.Helper()
	var leaving []*Node
	begin := time.Now()
	for _, n := range c.Nodes {
		if n.Running() {
			n.Terminate()
			leaving = append(leaving, n)
		}
	}
	for _, n := range leaving {
		n.AwaitExit(begin, stopTimeout)
	}
}

// close ends everything. Logs come last in a failed test's output, after its own messages.
func (c *Cluster) close() {
	c.mu.Lock()
	for _, client := range c.clients {
		client.Close()
	}
	c.mu.Unlock()
	for _, n := range c.Nodes {
		n.End()
	}
	if c.t.Failed() {
		lines, err := strconv.Atoi(os.Getenv(logLinesEnv))
		if err != nil {
			lines = 60
		}
		for _, n := range c.Nodes {
			c.t.Logf("%s", n.story(lines))
		}
		c.t.Logf("more of the logs: %s=10000", logLinesEnv)
	}
}
