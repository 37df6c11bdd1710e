package e2e

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestUsageOfManyKeys measures 1,000,000 keys if time limits are enforced, and a tenth of that otherwise.
func TestUsageOfManyKeys(t *testing.T) {
	onlyQuorumKV(t)
	t.Parallel()
	const prefixes, batch = 10, 1000
	keys := 100_000
	if timelimit.Enforced() {
		keys = 1_000_000
	}
	c := cluster.Start(t, cluster.Config{Nodes: 1, InMemory: true, Flags: []string{fmt.Sprint("--max-txn-ops=", batch)}})
	client := c.Client()
	for first := 0; first < keys+batch; first += batch { // the last batch rewrites the first one, which adds history
		var puts []clientv3.Op
		for i := first; i < first+batch; i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/app%d/%07d", i%prefixes, i%keys), "value"))
		}
		if _, err := client.Txn(t.Context()).Then(puts...).Commit(); err != nil {
			t.Fatal(err)
		}
	}

	start := time.Now()
	r := cluster.Run(t, quorumctlPath(t), []string{"usage", "-w", "json", "--endpoints=" + c.Nodes[0].ClientURL(), "--command-timeout=1m"}, 2*time.Minute)
	took := time.Since(start)
	t.Logf("usage on %d keys took %v", keys, took)
	timelimit.Check(t, "quorumctl usage", took, time.Second)

	var usage diagrpc.UsageResponse
	if err := json.Unmarshal([]byte(r.Stdout), &usage); err != nil {
		t.Fatalf("%v\n%s%s", err, r.Stdout, r.Stderr)
	}
	used, _, err := apiext.QuotaUsed(t.Context(), client.ActiveConnection())
	if err != nil {
		t.Fatal(err)
	}
	var sum int64
	for _, e := range usage.Entries {
		sum += e.Bytes()
	}
	if len(usage.Entries) != prefixes || sum != used || usage.Total.Bytes() != used || usage.Total.Keys != int64(keys) || usage.Total.HistoryBytes == 0 {
		t.Errorf("the quota counts %d bytes in %d keys, and usage reports %+v", used, keys, usage)
	}
}
