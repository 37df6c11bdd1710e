package chart

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/strvals"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

var everySource = []any{"*"}

func networkPolicy(t *testing.T, r Rendered) *networkingv1.NetworkPolicy {
	t.Helper()
	policy := rendered[*networkingv1.NetworkPolicy](t, r, "protection.yaml")[0]
	policy.Namespace = "default"
	return policy
}

// admitted returns which of four namespaces can reach a port from a pod without labels.
func admitted(t *testing.T, r Rendered, port string) string {
	t.Helper()
	matches := func(s *metav1.LabelSelector, set labels.Set) bool {
		selector, err := metav1.LabelSelectorAsSelector(s)
		if err != nil {
			t.Fatal(err)
		}
		return s == nil || selector.Matches(set)
	}
	var found []string
	for _, namespace := range []string{"default", "shop", "123", "other"} {
		isSource := func(peer networkingv1.NetworkPolicyPeer) bool {
			if peer.NamespaceSelector == nil && namespace != "default" {
				return false
			}
			return matches(peer.NamespaceSelector, labels.Set{corev1.LabelMetadataName: namespace}) && matches(peer.PodSelector, nil)
		}
		if slices.ContainsFunc(networkPolicy(t, r).Spec.Ingress, func(rule networkingv1.NetworkPolicyIngressRule) bool {
			hasPort := slices.ContainsFunc(rule.Ports, func(p networkingv1.NetworkPolicyPort) bool { return p.Port.StrVal == port })
			return hasPort && (len(rule.From) == 0 || slices.ContainsFunc(rule.From, isSource))
		}) {
			found = append(found, namespace)
		}
	}
	return strings.Join(found, " ")
}

func TestClientPortAccess(t *testing.T) {
	const all, refused = "default shop 123 other", ""
	installed := func(text string) fakeCluster { return fakeCluster{networkPolicy(t, render(t, valuesFile(t, text)))} }
	earlier := fakeCluster{&networkingv1.NetworkPolicy{Name: release, Namespace: "default"}}
	volumes := fakeCluster{&corev1.PersistentVolumeClaim{Name: "data-quorumkv-0", Namespace: "default"}}
	for _, c := range []struct {
		name         string
		upgrade      bool
		cluster      fakeCluster
		values, want string
	}{
		{"new", false, nil, "{}", "default"},
		{"new with mTLS for peers only", false, nil, "peerTLS: {secret: p, caFilename: ca.crt}", "default"},
		{"new with a server certificate only", false, nil, "clientTLS: {secret: c}", "default"},
		{"new with a self-signed certificate", false, nil, "clientTLS: {auto: true}", "default"},
		{"new with a password but no users yet", false, nil, "rootPassword: {secret: root}", "default"},
		{"new with mTLS", false, nil, "tlsSecret: s", all},
		{"new with mTLS for clients", false, nil, "clientTLS: {secret: c, caFilename: ca.crt}", all},
		{"new with namespaces", false, nil, "clientNamespaces: [shop, '123']", "default shop 123"},
		{"new with mTLS and namespaces", false, nil, "{tlsSecret: s, clientNamespaces: [shop]}", "default shop"},

		{"upgrade of a new release", true, installed("{}"), "{}", "default"},
		{"upgrade that adds a password", true, installed("{}"), "rootPassword: {secret: root}", "default"},
		{"upgrade that drops the namespaces", true, installed("clientNamespaces: [shop]"), "{}", refused},
		{"upgrade with users that drops the namespaces", true, installed("clientNamespaces: [shop]"), "rootPassword: {secret: root}", refused},
		{"upgrade that drops mTLS", true, installed("tlsSecret: s"), "{}", refused},
		{"upgrade of an earlier chart", true, earlier, "{}", refused},
		{"upgrade of an earlier chart with reused values", true, earlier, "clientNamespaces: null", refused},
		{"upgrade of an earlier chart for every source", true, earlier, "clientNamespaces: ['*']", all},
		{"upgrade of an earlier chart with mTLS", true, earlier, "tlsSecret: s", all},
		{"upgrade of an earlier chart with users", true, earlier, "rootPassword: {secret: root}", all},

		{"takeover", false, nil, "initialClusterState: existing", refused},
		{"takeover with users", false, volumes, "{initialClusterState: existing, rootPassword: {secret: root}}", all},
		{"installation on existing volumes", false, volumes, "{}", refused},
	} {
		t.Run(c.name, func(t *testing.T) {
			given, want := valuesFile(t, c.values), c.want
			r, err := renderIn(c.cluster, c.upgrade, maps.Clone(given))
			if want == refused {
				followRemedy(t, err, given)
				r, err = renderIn(c.cluster, c.upgrade, given)
				want = "default"
			}
			if err != nil {
				t.Fatal(err)
			}
			for port, want := range map[string]string{"client": want, "metrics": all, "peer": ""} {
				if got := admitted(t, r, port); got != want {
					t.Errorf("the %s port admits %q, want %q", port, got, want)
				}
			}
		})
	}
}

// followRemedy applies the --set option on the last line of a refusal.
func followRemedy(t *testing.T, refusal error, given values) {
	t.Helper()
	if refusal == nil {
		t.Fatal("the release was not refused")
	}
	_, option, found := strings.Cut(refusal.Error(), "\n  --set ")
	if err := strvals.ParseInto(strings.Trim(option, "'"), given); err != nil || !found {
		t.Fatalf("no usable option in %q: %v", refusal, err)
	}
}

// TestEarlierPolicyIsNotReplaced: `kubectl apply` cannot refuse. Policies add up, so the clients stay connected while the earlier
// manifests' policy exists.
func TestEarlierPolicyIsNotReplaced(t *testing.T) {
	if name := networkPolicy(t, render(t, nil)).Name; name == release {
		t.Errorf("the policy %s replaces the one that admits every client", name)
	}
}
