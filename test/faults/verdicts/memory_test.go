package verdicts

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

var (
	memoryRounds   = flag.Int("rounds", 100, "the rounds of the web UI's drill")
	memoryScenario = flag.String("scenario", failover, "the web UI's drill")
)

// A member with a memory limit must not be killed by its own drill, which may have cut off another member at that moment.
func TestMemoryOfWebUIDrill(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	const allowed = 64 << 20
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), Flags: []string{"--enable-drills", "--drills-token=" + drillToken}})
	c.AwaitHealthy()
	n := c.Nodes[0]
	post := func(path, body string) string {
		response, err := http.Post(n.ClientURL()+path, "application/json", strings.NewReader(body))
		testkit.Must(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		testkit.Must(t, err)
		return string(text)
	}
	before := n.RSS()
	t.Log(post("/ui/drill", fmt.Sprintf(`{"scenario":%q,"token":%q,"rounds":%d}`, *memoryScenario, drillToken, *memoryRounds)))
	title := regexp.MustCompile(`<title>(\w+): drill`)
	var verdict []string
	for deadline := time.Now().Add(limit + time.Duration(*memoryRounds)*time.Minute); verdict == nil; testbed.Sleep(t.Context(), time.Second) {
		var page string
		_ = json.Unmarshal([]byte(post("/ui/drill/report", "")), &page) // until the drill ends, the response is an error
		if verdict = title.FindStringSubmatch(page); time.Now().After(deadline) {
			t.Fatal("the drill has written no report")
		}
	}
	added := peakMemory(t, n.PID()) - before
	t.Logf("%s; the drill added %d MiB to the member's %d MiB", verdict[1], added>>20, before>>20)
	if added > allowed || verdict[1] != "PASSED" {
		t.Errorf("want PASSED and at most %d MiB", allowed>>20)
	}
}

func peakMemory(t *testing.T, pid int) int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	testkit.Must(t, err)
	kib, err := strconv.ParseInt(string(regexp.MustCompile(`VmHWM:\s+(\d+)`).FindSubmatch(status)[1]), 10, 64)
	testkit.Must(t, err)
	return kib << 10
}
