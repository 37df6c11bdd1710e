package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	doctorQuota  = 40_000_000
	doctorToken  = "secret-drill-token"
	doctorValue  = "secret-value"
	doctorPrefix = "/jobs\x1b[2J/"
	shownPrefix  = `"/jobs\x1b[2J/"`
)

// patient is a cluster with mTLS, RBAC and compression. Its data is in memory and its election timeout is long, so that other tests on the
// same machine cannot give it a real problem.
type patient struct {
	*cluster.Cluster
	t     *testing.T
	certs issue.Folder
	users map[string]issue.Issued
}

func startPatient(t *testing.T) *patient {
	p := &patient{t: t, certs: issue.Folder{Dir: t.TempDir()}, users: map[string]issue.Issued{}}
	_, err := issue.Folder{Dir: p.certs.Dir, Now: time.Now().AddDate(-3, 0, 0)}.Init()
	p.check(err)
	for _, user := range []string{"root", "guest"} {
		p.users[user], err = p.certs.Client(user)
		p.check(err)
	}
	root, err := tls.LoadX509KeyPair(p.users["root"].CertFile, p.users["root"].KeyFile)
	p.check(err)
	ca, err := os.ReadFile(p.certs.CAFile())
	p.check(err)
	config := &tls.Config{Certificates: []tls.Certificate{root}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	p.Cluster = cluster.Start(t, cluster.Config{
		Secure: true, TLS: config, InMemory: true,
		Flags: []string{
			fmt.Sprint("--quota-backend-bytes=", doctorQuota), "--heartbeat-interval=250ms", "--election-timeout=5s",
			"--enable-drills", "--drills-token=" + doctorToken,
		},
		NodeFlags: func(name string) (flags []string) {
			own := p.issue(name, time.Now())
			for _, port := range []string{"--", "--peer-"} {
				flags = append(flags, port+"cert-file="+own.CertFile, port+"key-file="+own.KeyFile, port+"trusted-ca-file="+p.certs.CAFile(),
					port+"client-cert-auth")
			}
			return flags
		},
	})
	for _, command := range []string{"user add root --no-password", "user grant-role root root", "auth enable"} {
		if r := p.ctl("root", strings.Fields(command)...); r.Code != 0 {
			t.Fatalf("%s: %s", command, r.Stderr)
		}
	}
	return p
}

func (p *patient) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *patient) issue(member string, at time.Time) issue.Issued {
	issued, err := issue.Folder{Dir: p.certs.Dir, Now: at}.Member(member, []string{"127.0.0.1"})
	p.check(err)
	return issued
}

func (p *patient) ctl(user string, args ...string) cluster.Result {
	return cluster.Run(p.t, quorumctlPath(p.t), append(args, "--endpoints="+p.Nodes[0].ClientURL(), "--command-timeout=30s", "--dial-timeout=30s",
		"--cacert="+p.certs.CAFile(), "--cert="+p.users[user].CertFile, "--key="+p.users[user].KeyFile), 2*time.Minute)
}

// await repeats step, which may be nil, until doctor reports a rule, or nothing if the rule is empty. The findings must then all be of that
// rule, and the first must contain the texts.
func (p *patient) await(step func(), rule string, texts ...string) {
	p.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; {
		if step != nil {
			step()
		}
		r := p.ctl("root", "doctor")
		if rule == "" && r.Code == 0 && strings.HasPrefix(r.Stdout, "No problems found.") {
			return
		}
		if found := strings.Count(r.Stdout, " ["+rule+"] "); found > 0 && found == strings.Count(r.Stdout, "\n  Next: ") {
			first, _, _ := strings.Cut(r.Stdout, "\n\n")
			for _, text := range texts {
				if !strings.Contains(first, text) || r.Code != 3 || strings.Contains(r.Stdout, "\x1b") {
					p.t.Fatalf("exit code %d, want 3 and %q first:\n%s", r.Code, text, r.Stdout)
				}
			}
			p.t.Log(r.Stdout)
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("doctor does not report only %q:\n%s%s", rule, r.Stdout, r.Stderr)
		}
	}
}

func (p *patient) put(key string, bytes int) int64 {
	r, err := p.Client(0).Put(p.t.Context(), key, strings.Repeat(doctorValue, bytes/len(doctorValue)))
	p.check(err)
	return r.Header.Revision
}

// drop deletes a prefix and all history.
func (p *patient) drop(prefix string) {
	r, err := p.Client(0).Delete(p.t.Context(), prefix, clientv3.WithPrefix())
	p.check(err)
	_, err = p.Client(0).Compact(p.t.Context(), r.Header.Revision)
	p.check(err)
}

// TestDoctor stages one problem after another in the same cluster, and removes each before the next.
func TestDoctor(t *testing.T) {
	onlyQuorumKV(t)
	t.Parallel()
	p := startPatient(t)
	p.await(nil, "")
	p.healthyUnderLoad()

	// Compaction is off, as by default.
	for range 12 {
		p.put("/counter", 1_000_000)
	}
	p.await(nil, "compaction", "Automatic compaction is off", "the largest key is /counter", "--auto-compaction-retention")
	p.drop("/counter")
	p.await(nil, "")

	// A runaway prefix.
	for i := range 34 {
		p.put(fmt.Sprint(doctorPrefix, i), 1_000_000)
	}
	p.await(nil, "quota", "the largest prefix is "+shownPrefix, "in 34 keys")
	p.usageAgreesWithQuota()
	p.bundleHasNoSecrets()
	p.drop(doctorPrefix)

	// A client lists everything in a loop, through another member than the one that doctor asks.
	victim := p.Followers()[1]
	for i := range 10 {
		p.put(fmt.Sprint("/config/", i), 1_000_000)
	}
	p.await(func() {
		for range 25 {
			_, err := p.Client(victim).Get(t.Context(), "", clientv3.WithPrefix())
			p.check(err)
		}
	}, "heavy-client", "The client at 127.0.0.1:", "(user root) repeatedly lists all keys")
	if r := p.ctl("guest", "doctor"); r.Code != 3 || !strings.Contains(r.Stdout, "[heavy-client]") || strings.Contains(r.Stdout, "127.0.0.1") {
		t.Errorf("a user without the root role gets exit code %d and:\n%s%s", r.Code, r.Stdout, r.Stderr)
	}

	// A certificate is about to expire. The restart also clears the member's record of the client.
	node := p.Nodes[victim]
	node.Stop()
	p.await(nil, "member-down", node.Name+" is unreachable", node.ClientURL())
	current := p.issue(node.Name, time.Now()).Cert
	p.issue(node.Name, time.Now().Add(72*time.Hour-time.Until(current.NotAfter)))
	node.Restart()
	p.await(nil, "certificate", "WARNING [certificate] "+node.Name, "expires in")
	p.issue(node.Name, time.Now())
	node.Stop()
	node.Restart()
	p.Revision(victim) // waits until the client has reconnected, which SetFaults does not

	// One member has a slow disk. The fault is off whenever doctor runs, which would otherwise also report the drill.
	syncs := func() float64 { n, _ := node.Metric("etcd_disk_wal_fsync_duration_seconds_count"); return n }
	p.await(func() {
		conn := p.Client(victim).ActiveConnection()
		p.check(admin.SetFaults(t.Context(), conn, doctorToken, fault.Rules{Disk: fault.DiskSlow}, time.Minute))
		for enough, deadline := syncs()+12, time.Now().Add(time.Minute); syncs() < enough && time.Now().Before(deadline); {
			p.put("/slow", 0)
		}
		p.check(admin.SetFaults(t.Context(), conn, doctorToken, fault.Rules{}, 0))
	}, "slow-disk", node.Name+" has a slow disk")
}

// healthyUnderLoad runs doctor until every member has measured enough WAL syncs to be judged. Writes are paced, so that their history stays
// far below the quota; reads are not.
func (p *patient) healthyUnderLoad() {
	p.put("/load/large", 200_000) // makes each list an expensive read
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	for i := range p.Nodes {
		client, key := p.Client(i), fmt.Sprint("/load/", i)
		repeat := func(interval time.Duration, request func() error) {
			load.Go(func() {
				for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
					if err := request(); err != nil && ctx.Err() == nil {
						p.t.Errorf("load: %v", err)
						return
					}
				}
			})
		}
		repeat(2*time.Millisecond, func() error { _, err := client.Put(ctx, key, "v"); return err })
		repeat(time.Microsecond, func() error { _, err := client.Get(ctx, key); return err })
		repeat(200*time.Millisecond, func() error { _, err := client.Get(ctx, "", clientv3.WithPrefix()); return err })
	}
	file := filepath.Join(p.t.TempDir(), "bundle.json")
	for judged := 0; judged < len(p.Nodes); {
		if r := p.ctl("root", "doctor", "--quiet", "--bundle", file); r.Code != 0 || r.Stdout+r.Stderr != "" || ctx.Err() != nil {
			p.t.Fatalf("a healthy cluster under load (%v): exit code %d\n%s%s", ctx.Err(), r.Code, r.Stdout, r.Stderr)
		}
		var bundle struct {
			Details struct {
				Members map[string]struct {
					Vitals struct {
						WalSync struct {
							Samples int `json:",string"`
						}
					}
				}
			}
		}
		data, err := os.ReadFile(file)
		p.check(err)
		p.check(json.Unmarshal(data, &bundle))
		judged = 0
		for _, m := range bundle.Details.Members {
			if m.Vitals.WalSync.Samples >= 20 {
				judged++
			}
		}
	}
}

func (p *patient) usageAgreesWithQuota() {
	p.Nodes[0].AwaitMetric("quorumkv_compression_enabled", func(enabled float64) bool { return enabled == 1 })
	var usage diagrpc.UsageResponse
	p.check(json.Unmarshal([]byte(p.ctl("root", "usage", "-w", "json").Stdout), &usage))
	used, _, err := apiext.QuotaUsed(p.t.Context(), p.Client(0).ActiveConnection())
	p.check(err)
	sum := int64(0)
	for _, e := range usage.Entries {
		sum += e.Bytes()
	}
	// The only key outside the prefixes is the tombstone of /counter.
	if usage.Total.Bytes() != used || used-sum > 100 || used < sum || string(usage.Entries[0].Name) != doctorPrefix {
		p.t.Errorf("the quota counts %d bytes, and usage reports %+v", used, usage)
	}
	if r := p.ctl("guest", "usage"); r.Code != 1 || !strings.Contains(r.Stderr, "permission denied") {
		p.t.Errorf("usage without permissions: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
}

func (p *patient) bundleHasNoSecrets() {
	file := filepath.Join(p.t.TempDir(), "bundle.json")
	prefix := base64.StdEncoding.EncodeToString([]byte(doctorPrefix))
	for user, want := range map[string]map[string]bool{
		"root":  {prefix: true, "/jobs": true, "quota-backend-bytes": true, "etcd_disk_wal_fsync": true, "slowRequests": true},
		"guest": {prefix: false, "/jobs": false, `"rule": "quota"`: true},
	} {
		r := p.ctl(user, "doctor", "--bundle", file)
		data, err := os.ReadFile(file)
		if err != nil || r.Code != 3 {
			p.t.Fatalf("%s: exit code %d, %v\n%s", user, r.Code, err, r.Stderr)
		}
		for _, secret := range []string{doctorValue, base64.StdEncoding.EncodeToString([]byte(doctorValue)), doctorToken, "PRIVATE KEY", "\x1b"} {
			want[secret] = false
		}
		for text, contained := range want {
			if strings.Contains(string(data), text) != contained {
				p.t.Errorf("the bundle of %s contains %q: %t, want %t", user, text, !contained, contained)
			}
		}
	}
}

func TestDoctorAndUsageAgainstEtcd(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Nodes: 1, InMemory: true, Program: cluster.Etcd(t)})
	for _, command := range []string{"usage", "doctor"} {
		r := offlineTool(t, 1, command, "--endpoints="+c.Nodes[0].ClientURL(), "--command-timeout=30s")
		if !strings.Contains(r.Stderr, "the server does not support `quorumctl "+command+"`") {
			t.Errorf("%s:\n%s", command, r.Stderr)
		}
	}
}
