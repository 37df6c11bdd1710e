package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// IsAt reports whether the witness was asked at a member's advertised address.
func (w Witness) IsAt(m uiapi.Member) bool {
	discoveredAs := w.Discovered != "" && w.Discovered == m.Name
	sameAddress := m.Address != "" && authority(w.Endpoint) == authority(m.Address)
	return discoveredAs || sameAddress
}

func authority(endpoint string) string {
	if _, rest, hasScheme := strings.Cut(endpoint, "://"); hasScheme {
		endpoint = rest
	}
	return strings.TrimSuffix(endpoint, "/")
}

// Unexplained returns the given endpoints that have not responded, although they are not known to belong to a member that is down. Peers
// cannot tell that a client port is blocked. An endpoint that no member advertises, such as a proxy's, may stand for any member.
func Unexplained(witnesses []Witness) []Witness {
	reporters := byRank(those(witnesses, func(w Witness) bool { return w.Report != nil }))
	if len(reporters) == 0 {
		return nil
	}
	return newVerdict(reporters[0]).unexplained(witnesses)
}

func (v verdict) unexplained(witnesses []Witness) (found []Witness) {
	silent := those(witnesses, func(w Witness) bool { return w.Discovered == "" && !w.Responded() })
	down := slices.DeleteFunc(v.unreachable(), func(m uiapi.Member) bool {
		return slices.ContainsFunc(witnesses, func(w Witness) bool { return w.Discovered == "" && (w.IsAt(m) || w.memberID() == m.ID) })
	})
	for _, w := range silent {
		i := slices.IndexFunc(v.Status.Members, w.IsAt)
		switch {
		case i >= 0 && !v.Status.Members[i].Answers:
		case i < 0 && len(down) > 0:
			down = down[1:]
		default:
			found = append(found, w)
		}
	}
	return found
}

// addSilentEndpoints reports the given endpoints that have not responded. A discovered address that fails is no finding, because advertised
// URLs are often unreachable from outside a container network.
func (v verdict) addSilentEndpoints(witnesses []Witness) {
	unexplained := endpointsOf(v.unexplained(witnesses))
	for _, w := range those(witnesses, func(w Witness) bool { return w.Discovered == "" && !w.Responded() }) {
		problem := fmt.Sprintf("The connection to %s fails: %s.", w.Endpoint, w.DialError)
		switch down := v.find("member-down", "quorum-lost"); {
		case strings.Contains(w.DialError, "tls: "):
			v.add(diagrpc.Finding{
				Severity: diagrpc.Warning, Rule: "certificate", Link: diagrpc.ManualURL + "tls.md#renew-a-certificate", Problem: problem,
				Next: "A server is running there. Check that its TLS certificate is valid for that address, and that both sides use the same CA.",
			})
		case slices.Contains(unexplained, w.Endpoint):
			if w.DialError == "" {
				problem = fmt.Sprintf("%s returned no status: %v.", w.Endpoint, cmp.Or(w.ConnectErr, w.StatusErr, ErrNoResponse))
			}
			v.Status.Meaning += " The endpoint " + w.Endpoint + " does not respond."
			v.add(diagrpc.Finding{
				Severity: diagrpc.Warning, Rule: "endpoint-down", Link: diagrpc.ManualURL + "production.md#ports-and-firewall", Problem: problem,
				Next: "No unreachable member explains this. Check --endpoints, the member's --listen-client-urls, and the firewall or proxy " +
					"in front of its client port.",
			})
		case w.DialError != "" && down >= 0:
			v.Findings[down].Problem += " " + problem
		}
	}
}
