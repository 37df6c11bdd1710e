package lifecycle

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// etcdMachine runs the etcd from which a plan may migrate.
const etcdMachine = "etcd"

// machine is a host with fixed addresses, a disk, a configuration and at most one server process.
type machine struct {
	name                 string
	clientAddr, peerAddr string
	home                 string // has the certificates and data directories

	// The configuration. As in real life, it stays as it is after the first start unless a procedure changes it.
	server    string
	dataDir   string
	listen    listenMode
	bootstrap bootstrap
	// forcedDir is the data directory with which the machine is started with --force-new-cluster, if any.
	forcedDir string
	// exactRevisions adds --exact-revisions.
	exactRevisions bool

	process     *cluster.Command
	commandLine string
	// mustRun is set while an exit of the process is a failure.
	mustRun bool
	// inService is set while the machine is among the endpoints of clients.
	inService atomic.Bool
	admin     *connection
}

type listenMode int

const (
	httpOnly listenMode = iota
	httpAndHTTPS
	httpsOnly
)

// bootstrap has the flags that tell a member with an empty data directory how to find its cluster.
type bootstrap struct {
	initialCluster []*machine
	state          string // --initial-cluster-state
	join           bool
	replace        bool
	observer       bool
	uncompressed   bool
}

func (m *machine) String() string { return m.name }

func (m *machine) url(address string) string {
	if m.listen == httpsOnly {
		return "https://" + address
	}
	return "http://" + address
}

func (m *machine) peerURL() string { return m.url(m.peerAddr) }

func (m *machine) listenURLs(address string) string {
	if m.listen == httpAndHTTPS {
		return "http://" + address + ",https://" + address
	}
	return m.url(address)
}

func (m *machine) file(name string) string { return filepath.Join(m.home, name) }

// machine returns a machine by its name, and creates it on first use.
func (r *run) machine(name string) *machine {
	if m, ok := r.machines[name]; ok {
		return m
	}
	m := &machine{
		name: name, home: r.path(name), dataDir: r.path(name, "data"),
		clientAddr: fmt.Sprintf("127.0.0.1:%d", cluster.ReservePort(r.t)), peerAddr: fmt.Sprintf("127.0.0.1:%d", cluster.ReservePort(r.t)),
	}
	r.must(os.Mkdir(m.home, 0o700))
	m.admin = r.connect(m, &r.operator.root)
	r.machines[name] = m
	return m
}

func (r *run) machinesNamed(names []string) (machines []*machine) {
	for _, name := range names {
		machines = append(machines, r.machine(name))
	}
	return machines
}

// members returns the machines that are in service. After a step these are the members of the model.
func (r *run) members() []*machine {
	return slices.DeleteFunc(r.machinesNamed(sortedKeys(r.machines)), func(m *machine) bool { return !m.inService.Load() })
}

// provision sets a machine up for a new member: an empty disk, the program, certificates and a configuration.
func (r *run) provision(m *machine, b bootstrap) {
	r.wipe(m)
	m.bootstrap, m.server = b, r.current.Server
	if slices.Contains(r.model.outdated, m.name) {
		m.server = r.previous.Server
	}
	if r.model.tls {
		m.listen = httpsOnly
		r.installTLS(m)
	}
	m.inService.Store(true)
}

func (r *run) wipe(m *machine) {
	r.must(os.RemoveAll(m.dataDir))
	m.forcedDir = ""
}

// installEtcd makes etcd the program of a machine.
func (r *run) installEtcd(m *machine) {
	r.etcd = cluster.Etcd(r.t).Path
	m.server = r.etcd
}

func (r *run) runsEtcd(m *machine) bool { return m.server == r.etcd }

// initialCluster formats the value of --initial-cluster. URLs have the scheme of the machine whose configuration it is.
func (m *machine) initialCluster(members []*machine) string {
	var list []string
	for _, member := range members {
		list = append(list, member.name+"="+m.url(member.peerAddr))
	}
	return strings.Join(list, ",")
}

func (r *run) flags(m *machine) []string {
	flags := []string{
		"--name=" + m.name, "--data-dir=" + m.dataDir, "--bcrypt-cost=4",
		"--listen-client-urls=" + m.listenURLs(m.clientAddr), "--advertise-client-urls=" + m.url(m.clientAddr),
		"--listen-peer-urls=" + m.listenURLs(m.peerAddr), "--initial-advertise-peer-urls=" + m.peerURL(),
	}
	if !r.runsEtcd(m) {
		flags = append(flags, "--disk-ballast-bytes=-1", "--log-format=text")
	}
	if m.forcedDir == m.dataDir {
		flags = append(flags, "--force-new-cluster")
	}
	if m.exactRevisions {
		flags = append(flags, "--exact-revisions")
	}
	b := m.bootstrap
	if len(b.initialCluster) > 0 {
		flags = append(flags, "--initial-cluster="+m.initialCluster(b.initialCluster))
	}
	if b.state != "" {
		flags = append(flags, "--initial-cluster-state="+b.state)
	}
	if b.join {
		flags = append(flags, "--join="+r.joinURLs(m))
	}
	if b.observer {
		flags = append(flags, "--observer")
	}
	if b.uncompressed {
		flags = append(flags, "--initial-compression=false")
	}
	if b.replace {
		flags = append(flags, "--replace")
	}
	if m.listen != httpOnly {
		for _, side := range []string{"--", "--peer-"} {
			flags = append(flags, side+"cert-file="+m.file(memberCert), side+"key-file="+m.file(memberKey),
				side+"trusted-ca-file="+m.file(caCert), side+"client-cert-auth")
		}
		flags = append(flags, "--client-crl-file="+m.file(caCRL), "--peer-crl-file="+m.file(caCRL))
	}
	return flags
}

// joinURLs lists the other members, or the member itself if it is the only one left. With authentication and without TLS, --join
// needs peer URLs.
func (r *run) joinURLs(m *machine) string {
	others := without(r.members(), m)
	if len(others) == 0 {
		others = []*machine{m}
	}
	var urls []string
	for _, other := range others {
		address := other.clientAddr
		if r.model.auth && m.listen != httpsOnly {
			address = other.peerAddr
		}
		urls = append(urls, m.url(address))
	}
	return strings.Join(urls, ",")
}

// launch starts the server process, which may exit by itself.
func (r *run) launch(m *machine) {
	if r.workload != nil {
		r.workload.recordStart(m)
	}
	flags := r.flags(m)
	m.commandLine = m.server + " " + strings.Join(flags, " ")
	r.operator.record("start %s on %s", m, m.dataDir)
	m.process = r.background(m.name, m.server, flags)
}

// interruptStart starts a server and kills it after a number of log lines. A quiet process is killed after the limit, wherever it is.
func (r *run) interruptStart(m *machine, lines int, limit time.Duration) {
	r.launch(m)
	for end := time.Now().Add(limit); len(m.process.Lines()) < lines && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	r.crash(m)
}

// start starts members, which must then keep running, and waits until each one serves linearizable reads.
func (r *run) start(machines ...*machine) {
	for _, m := range machines {
		r.launch(m)
	}
	r.awaitServing(machines...)
}

func (r *run) awaitServing(machines ...*machine) {
	for _, m := range machines {
		m.mustRun = true
	}
	for _, m := range machines {
		r.eventually(Available, m.name+" serves a linearizable read", func(ctx context.Context) error {
			_, err := m.admin.Range(ctx, &pb.RangeRequest{Key: []byte(probePrefix)})
			return err
		})
	}
}

// stop ends servers with SIGTERM, as systemctl stop does.
func (r *run) stop(machines ...*machine) {
	for _, m := range machines {
		if code := r.end(m, unix.SIGTERM); code != 0 && !r.runsEtcd(m) {
			r.failf(Procedure, "%s exited with code %d after SIGTERM", m, code)
		}
	}
}

// crash ends servers with SIGKILL.
func (r *run) crash(machines ...*machine) {
	for _, m := range machines {
		r.end(m, unix.SIGKILL)
	}
}

func (r *run) end(m *machine, signal unix.Signal) (code int) {
	r.checkProcesses()
	r.operator.record("send %s to %s", unix.SignalName(signal), m)
	m.mustRun = false
	code, _ = m.process.End(signal)
	r.checkLog(m)
	return code
}

// rollingRestart restarts one member at a time, the leader last, and changes each while it is stopped.
func (r *run) rollingRestart(machines []*machine, change func(*machine)) {
	if leader := r.leader(); slices.Contains(machines, leader) {
		machines = append(without(machines, leader), leader)
	}
	for _, m := range machines {
		r.stop(m)
		change(m)
		r.start(m)
	}
}

func (r *run) status(m *machine) (status *pb.StatusResponse) {
	r.eventually(Available, m.name+" reports its status", func(ctx context.Context) (err error) {
		status, err = m.admin.Status(ctx, &pb.StatusRequest{})
		return err
	})
	return status
}

// memberID returns the ID of a running member in the form that quorumctl takes.
func (r *run) memberID(m *machine) string { return fmt.Sprintf("%x", r.status(m).Header.MemberId) }

func (r *run) leader() (leader *machine) {
	r.eventually(Available, "a member is the leader", func(ctx context.Context) error {
		for _, m := range r.members() {
			if s, err := m.admin.Status(ctx, &pb.StatusRequest{}); err == nil && s.Leader == s.Header.MemberId {
				leader = m
				return nil
			}
		}
		return fmt.Errorf("none of %v is", r.members())
	})
	return leader
}
