package settings

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/quorumkv/quorumkv/internal/env"
)

// records is a resolver for the domain kv.test. The tests never compare a host name with an IP address, which would query DNS.
func records(suffix, endpoints string) lookupSRV {
	return func(service, domain, name string) (*srv.SRVClients, error) {
		if service != "etcd-server" || domain != "kv.test" || name != suffix {
			return nil, errors.New("no such host")
		}
		return &srv.SRVClients{Endpoints: strings.Fields(endpoints)}, nil
	}
}

const discovering = "--discovery-srv=kv.test --name=0 --initial-advertise-peer-urls=http://b.kv.test:2380 "

func TestDiscovery(t *testing.T) {
	t.Chdir(t.TempDir())
	const (
		three  = "http://a.kv.test.:2380 http://b.kv.test.:2380 http://c.kv.test.:2380"
		found  = "http://a.kv.test:2380=http://a.kv.test:2380,0=http://b.kv.test:2380,http://c.kv.test:2380=http://c.kv.test:2380"
		advice = ". Correct the DNS records, or list the members in --initial-cluster instead"
	)
	for _, c := range []struct {
		name, args   string
		lookup       lookupSRV
		cluster, err string
		temporary    bool
	}{
		{name: "three members", lookup: records("", three), cluster: found},
		{name: "suffix, repeated record", args: "--discovery-srv-name=blue", lookup: records("blue", three+" http://a.kv.test.:2380"), cluster: found},
		{name: "lookup fails", lookup: records("blue", three), err: "--discovery-srv kv.test: no such host" + advice, temporary: true},
		{name: "no records", lookup: records("", ""), err: "--discovery-srv kv.test: there are no SRV records" + advice, temporary: true},
		{name: "other scheme", lookup: records("", "https://b.kv.test.:2380"), temporary: true, err: "--discovery-srv kv.test: no SRV record " +
			"(https://b.kv.test:2380) matches --initial-advertise-peer-urls http://b.kv.test:2380" + advice},
		{name: "auto joins without a record", args: "--initial-cluster-state=auto", lookup: records("", "http://a.kv.test.:2380"),
			cluster: "http://a.kv.test:2380=http://a.kv.test:2380"},
		{name: "join", args: "--join=http://a.kv.test:2379", lookup: noDNS, cluster: "0=http://b.kv.test:2380"},
		{name: "two lists", args: "--initial-cluster=0=http://b.kv.test:2380", lookup: noDNS,
			err: "--discovery-srv and --initial-cluster both give the initial members: remove one of them"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, _, err := loadWith(strings.Fields(discovering+c.args), nil, false, c.lookup)
			_, temporary := errors.AsType[DiscoveryError](err)
			if got := (membersValue{&cfg.InitialCluster}).String(); got != c.cluster || errorText(err) != c.err || temporary != c.temporary {
				t.Fatalf("got %s, error %v, temporary %t", got, err, temporary)
			}
			if err == nil {
				if err := cfg.ValidateBootstrap(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func TestDiscoveryIsIgnoredOnceThereIsData(t *testing.T) {
	file := writeConfig(t, "discovery-config:\n  token: x\n")
	for _, c := range []struct {
		files   string
		hasData bool
	}{
		{"data/", false},
		{"data/lost+found/", false},
		{"data/creating data/member data/wal/", false},
		{"data/member/quorumkv/creating", false},
		{"data/identity data/member", true},
		{"data/member/quorumkv/identity", true},
		{"data/member/snap/db data/member/wal/0000000000000000-0000000000000000.wal", true},
	} {
		t.Run(c.files, func(t *testing.T) {
			t.Chdir(t.TempDir())
			create(t, strings.Fields(c.files)...)
			cfg, _, err := loadWith(strings.Fields(discovering+"--data-dir=data"), nil, false,
				records("", "http://a.kv.test.:2380 http://b.kv.test.:2380"))
			if err != nil || (len(cfg.InitialCluster) == 1) != c.hasData {
				t.Errorf("--discovery-srv: %v, %v", cfg.InitialCluster, err)
			}
			for _, arg := range []string{"--discovery=x", "--discovery-token=x", "--discovery-endpoints=x", "--config-file=" + file} {
				_, warnings, err := loadArgs([]string{"--data-dir=data", arg}, nil)
				if (err == nil) != c.hasData || c.hasData && len(warnings) != 1 {
					t.Errorf("%s: %q, %v", arg, warnings, err)
				}
			}
		})
	}
}

// The process that has the lock may exit before this one opens the directory. If the directory is empty, a member that skipped discovery
// would then bootstrap alone.
func TestDiscoveryFailsOnALockedDirectory(t *testing.T) {
	dir := t.TempDir()
	other, err := env.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if _, _, err := loadArgs(strings.Fields(discovering+"--data-dir="+dir), nil); !errors.Is(err, env.ErrInUse) {
		t.Errorf("got %v", err)
	}
}
