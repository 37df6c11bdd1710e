package survival

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// An actor is one client. The exported fields are the input of the program in clientretry/client/application.
type actor struct {
	Name, Kind, Prefix, Options string
	User, Password              string
	Endpoints                   []string
	Revision                    int64

	version string
	member  int
}

func (a actor) has(option string) bool { return strings.Contains(a.Options, option) }
func (a actor) waits() bool            { return a.Kind == "lock" || a.Kind == "campaign" }

// actorFormat has an actor's name, kind, prefix, version and member. Its options follow.
const actorFormat = "%s %s %s with clientv3 %s on member %d"

func (a actor) String() string {
	return fmt.Sprintf(actorFormat, a.Name, a.Kind, a.Prefix, a.version, a.member) + a.Options
}

func (a actor) MarshalYAML() (any, error) { return a.String(), nil }

func (a *actor) UnmarshalYAML(node *yaml.Node) error {
	text, options, hasOptions := strings.Cut(node.Value, ",")
	if hasOptions {
		a.Options = "," + options
	}
	if _, err := fmt.Sscanf(text, actorFormat, &a.Name, &a.Kind, &a.Prefix, &a.version, &a.member); err != nil {
		return fmt.Errorf("actor %q: %w", node.Value, err)
	}
	if !slices.Contains(versions, a.version) || a.member < 0 || a.member >= members {
		return fmt.Errorf("actor %q: unknown version or member", node.Value)
	}
	return nil
}

func drawActor(r *rand.Rand, a actor) actor {
	options := []string{"one-endpoint", "require-leader"}
	switch a.Kind = testbed.Pick(r, "watch", "watch", "watch", "watch", "watch", "lock", "campaign", "observe"); a.Kind {
	case "watch":
		a.Prefix = testbed.Pick(r, prefixes...)
		options = append(options, "revision", "previous", "notify-progress", "request-progress", "created", "fragment", "deletes", "shared")
	case "observe":
		a.Prefix = "election"
	default:
		a.Prefix = a.Name
	}
	for _, option := range options {
		if r.IntN(4) == 0 {
			a.Options += ", " + option
		}
	}
	return a
}
