package drills

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/drill"
)

func TestMemberVariables(t *testing.T) {
	got, err := memberVariables("X", []drill.Member{
		{Name: "a-1", Endpoint: "[::1]:2379", PeerURL: "https://a.example:2380"}, {Name: "b", Endpoint: "http://127.0.0.2:2379"},
	})
	if want := []string{"XS=a-1 b", "X_HOSTS=::1 127.0.0.2", "X_PEER_HOSTS=a.example 127.0.0.2"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	for _, bad := range []string{"-v", "$(x)", "a;b", "a b", "a\n", "*", "`x`", "a'b", ".."} {
		for _, m := range []drill.Member{{Name: bad}, {Endpoint: bad + ":2379"}, {PeerURL: "http://" + bad + ":2380"}} {
			if _, err := memberVariables("X", []drill.Member{m}); err == nil {
				t.Errorf("%+v is accepted", m)
			}
		}
	}
}

func TestManualHealCanBePasted(t *testing.T) {
	for _, script := range []string{`printf '%s\n' "$X"`, "# comment\nprintf '%s\\n' \\\n \"$X\""} {
		line := (&shellInjector{heal: script, variables: []string{"X=a b"}}).manualHeal()
		if out, err := exec.Command("sh", "-c", line).Output(); err != nil || string(out) != "a b\n" || strings.Contains(line, "\n") {
			t.Errorf("%s prints %q, %v", line, out, err)
		}
	}
}
