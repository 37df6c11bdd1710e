package canstop

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// Each member has three client ports.
const (
	advertisedPort = 2379
	proxyPort      = 2378 // the endpoint if the advertised URL is unreachable
	truthPort      = 2377 // for the test's own writes, and never blocked

	rootPassword = "situations"
)

// A stage is the cluster of a situation.
type stage struct {
	*testbed.Testbed
	situation
	t        *testing.T
	tls      *tls.Config
	ctlFlags []string
}

// member is unambiguous, unlike the field Members.
func (s *stage) member(i int) *testbed.Member { return s.Testbed.Members[i] }

func (s *stage) size() int { return s.situation.Members }

func (s *stage) url(i, port int) string {
	scheme := "http"
	if s.tls != nil {
		scheme = "https"
	}
	return fmt.Sprintf("%s://%s:%d", scheme, s.member(i).Host.IP, port)
}

func (s *stage) endpoint(i int) string {
	if s.Proxied {
		return s.url(i, proxyPort)
	}
	return s.url(i, advertisedPort)
}

func startStage(t *testing.T, p situation, server cluster.Program) *stage {
	s := &stage{situation: p, t: t}
	config := cluster.Config{Program: server, Flags: []string{"--bcrypt-cost=4"}}
	if p.Repair { // a member with its whole Raft log would rebuild its state without a snapshot
		config.Flags = append(config.Flags, "--snapshot-count=2", "--snapshot-catchup-entries=1", "--backend-batch-interval=100ms")
	}
	var ca *mtls.CA
	switch p.Security {
	case certificates:
		ca = mtls.NewCA(t)
		s.tls, s.ctlFlags = ca.Client("root")
		config.Secure, config.TLS = true, s.tls
	case password:
		s.ctlFlags = []string{"--user=root:" + rootPassword}
	}
	s.Testbed = testbed.New(t, testbed.Config{Plan: p.Plan, Cluster: config, GracePeriod: gracePeriod})
	if p.Learner {
		s.Add("--join="+s.url(0, advertisedPort), "--observer=true")
	}
	for i, m := range s.Testbed.Members {
		m.Set("--listen-client-urls=" + strings.Join([]string{s.url(i, advertisedPort), s.url(i, proxyPort), s.url(i, truthPort)}, ","))
		if ca != nil {
			m.Set(ca.MemberFlags(m.Name, m.Host.IP)...)
		}
	}
	s.bootstrap()
	if p.Security != "" {
		s.enableAuth()
	}
	return s
}

func (s *stage) bootstrap() {
	first := s.member(0)
	switch s.Split {
	case twins:
		for _, m := range s.Testbed.Members {
			m.Unset("--name", "--initial-cluster", "--initial-cluster-token")
			m.Set("--initial-advertise-peer-urls=http://localhost:2380")
		}
		s.Start()
	case wiped, copied: // only the member that has bootstrapped a cluster alone can do so again
		first.Set("--initial-cluster=" + first.Name + "=" + first.PeerURL())
		first.Restart()
		first.Stop()
		testkit.Must(s.t, os.CopyFS(first.DataDir()+".early", os.DirFS(first.DataDir())))
		first.Restart()
		for _, m := range s.Testbed.Members[1:] {
			m.Unset("--initial-cluster", "--initial-cluster-state", "--initial-cluster-token")
			m.Set("--join=" + first.ClientURL())
			m.Restart()
		}
		s.Start()
		for i := range s.size() {
			testkit.Eventually(s.t, "each member votes", func() bool {
				status, err := s.Cluster.Status(i)
				return err == nil && !status.IsLearner
			})
		}
	default:
		s.Start()
		s.AssignRoles()
	}
}

func (s *stage) enableAuth() {
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.Timeout)
	defer cancel()
	client := s.member(0).Client()
	_, err := client.UserAdd(ctx, "root", rootPassword)
	testkit.Must(s.t, err)
	_, err = client.UserGrantRole(ctx, "root", "root")
	testkit.Must(s.t, err)
	_, err = client.AuthEnable(ctx)
	testkit.Must(s.t, err)
}

// inject brings about the situation, except for its churn.
func (s *stage) inject() {
	if s.Repair {
		s.loseStateFile()
	}
	if s.Split != "" && s.Split != twins {
		s.separateFirstMember()
	}
	s.Play(s.Steps)
	for i, m := range s.Testbed.Members {
		if s.Proxied || s.Blocked.Has(i) {
			s.ShapeClientsOf(m, hosts.Link{Drop: hosts.ToPort(advertisedPort)})
		}
		if s.Blocked.Has(i) {
			s.ShapeClientsOf(m, hosts.Link{Drop: hosts.ToPort(proxyPort)})
		}
	}
}

func (s *stage) separateFirstMember() {
	first := s.member(0)
	s.Begin(testbed.Step{Fault: testbed.Partition, On: testbed.Only(0)})
	first.Kill()
	if s.Split == forced {
		first.Set("--force-new-cluster=true")
	} else {
		testkit.Must(s.t, os.RemoveAll(first.DataDir()))
	}
	if s.Split == copied {
		testkit.Must(s.t, os.Rename(first.DataDir()+".early", first.DataDir()))
	}
	s.t.Cleanup(func() { // when the partition ends with the test, either side can reject the other
		for _, m := range s.Members {
			m.MayExit()
		}
	})
	first.Restart()
}

func (s *stage) loseStateFile() {
	const values, valueBytes, headerBytes = 8, 512 << 10, 8192
	for i := range values {
		value := make([]byte, valueBytes)
		rand.Read(value)
		testkit.Must(s.t, s.put(s.t.Context(), 0, fmt.Sprint("bulk/", i), value))
	}
	for range 10 { // the member commits its state file, and then compacts its Raft log
		testkit.Must(s.t, s.put(s.t.Context(), 1, "last", nil))
		time.Sleep(putInterval)
	}
	m := s.member(1)
	m.Stop()
	files, err := filepath.Glob(filepath.Join(m.DataDir(), "state", "*", "db"))
	if err != nil || len(files) != 1 {
		s.t.Fatalf("the state files are %q: %v", files, err)
	}
	file, err := os.OpenFile(files[0], os.O_WRONLY, 0)
	testkit.Must(s.t, err)
	_, err = file.Write(make([]byte, headerBytes))
	testkit.Must(s.t, err)
	testkit.Must(s.t, file.Close())
	s.Shape(hosts.Link{BitsPerSecond: 200e3}, func(_, to int) bool { return to == 1 })
	m.Start()
}

// churn moves the leadership, or restarts the members in turn, until ctx ends.
func (s *stage) churn(ctx context.Context) {
	for i := 1; s.Churn != "" && testbed.Sleep(ctx, 500*time.Millisecond) == nil; i++ {
		m := s.member(i % s.size())
		if s.Churn == restarts {
			m.Stop()
			m.Restart()
			continue
		}
		for from := range s.size() { // only the leader accepts this call
			s.call(ctx, from, func(ctx context.Context, client *clientv3.Client) error {
				_, err := client.MoveLeader(ctx, m.ID)
				return err
			})
		}
	}
}

// call uses a new connection to one member's port for the truth.
func (s *stage) call(ctx context.Context, i int, request func(context.Context, *clientv3.Client) error) error {
	config := clientv3.Config{Endpoints: []string{s.url(i, truthPort)}, TLS: s.tls, DialTimeout: putTimeout, Logger: zap.NewNop()}
	if s.Security == password {
		config.Username, config.Password = "root", rootPassword
	}
	client, err := clientv3.New(config)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	return request(ctx, client)
}

func (s *stage) put(ctx context.Context, i int, key string, value []byte) error {
	return s.call(ctx, i, func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.Put(ctx, key, string(value))
		return err
	})
}

// acceptingWrites returns the voters that acknowledge a put. It tries for long enough that the first puts can cause a handover.
func (s *stage) acceptingWrites() (accepting []int) {
	const limit = 2 * putTimeout
	var mu sync.Mutex
	var writers sync.WaitGroup
	for i := range s.size() {
		writers.Go(func() {
			for began := time.Now(); time.Since(began) < limit && !s.hits(i, testbed.Kill, testbed.Pause); time.Sleep(putInterval) {
				if s.put(s.t.Context(), i, "truth", make([]byte, valueBytes)) == nil {
					mu.Lock()
					defer mu.Unlock()
					accepting = append(accepting, i)
					return
				}
			}
		})
	}
	writers.Wait()
	slices.Sort(accepting)
	return accepting
}
