package chart

import (
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/v2/loader"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// renderBitnami renders the chart with values-bitnami.yaml and further values.
func renderBitnami(t *testing.T, more values) Rendered {
	t.Helper()
	file, err := os.Open(directory + "/values-bitnami.yaml")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	all, err := loader.LoadValues(file)
	if err != nil {
		t.Fatal(err)
	}
	all["clientNamespaces"] = everySource
	maps.Copy(all, more)
	return render(t, all)
}

func statefulSet(t *testing.T, r Rendered) *appsv1.StatefulSet {
	t.Helper()
	return rendered[*appsv1.StatefulSet](t, r, "statefulset.yaml")[0]
}

// flags returns the arguments of the first member, with the variables expanded as the kubelet does.
func flags(t *testing.T, r Rendered) (args []string) {
	t.Helper()
	expand := strings.NewReplacer("$(POD_NAME)", release+"-0", "$(POD_NAMESPACE)", "default")
	for _, arg := range statefulSet(t, r).Spec.Template.Spec.Containers[0].Args {
		args = append(args, expand.Replace(arg))
	}
	return args
}

func requireFlags(t *testing.T, r Rendered, want ...string) {
	t.Helper()
	got := flags(t, r)
	for _, flag := range want {
		if !slices.Contains(got, flag) {
			t.Errorf("no %s in %q", flag, got)
		}
	}
}

// quorumctlSettings returns the QUORUMCTL_ variables of a pod without the prefix. A value from a Secret is given as SECRET/KEY.
func quorumctlSettings(p corev1.PodSpec) map[string]string {
	settings := map[string]string{}
	for _, e := range p.Containers[0].Env {
		if name, ok := strings.CutPrefix(e.Name, "QUORUMCTL_"); ok {
			settings[name] = e.Value
			if e.ValueFrom != nil {
				settings[name] = e.ValueFrom.SecretKeyRef.Name + "/" + e.ValueFrom.SecretKeyRef.Key
			}
		}
	}
	return settings
}

// secretFile translates a path in a pod to SECRET/KEY. Other text is returned unchanged.
func secretFile(p corev1.PodSpec, file string) string {
	for _, mount := range p.Containers[0].VolumeMounts {
		for _, v := range p.Volumes {
			if v.Name == mount.Name && v.Secret != nil && path.Dir(file) == mount.MountPath {
				return v.Secret.SecretName + "/" + path.Base(file)
			}
		}
	}
	return file
}

// TestBitnamiNames compares the release with the names that Bitnami's chart gives a StatefulSet of the same name.
func TestBitnamiNames(t *testing.T) {
	r := renderBitnami(t, nil)
	url := func(pod, port int) string {
		return fmt.Sprintf("http://quorumkv-%d.quorumkv-headless.default.svc.cluster.local:%d", pod, port)
	}
	requireFlags(t, r, "--name=quorumkv-0", "--initial-advertise-peer-urls="+url(0, 2380), "--advertise-client-urls="+url(0, 2379),
		fmt.Sprintf("--initial-cluster=quorumkv-0=%s,quorumkv-1=%s,quorumkv-2=%s", url(0, 2380), url(1, 2380), url(2, 2380)))

	set, services := statefulSet(t, r), rendered[*corev1.Service](t, r, "services.yaml")
	if claim := set.Spec.VolumeClaimTemplates[0].Name + "-" + set.Name + "-0"; claim != "data-quorumkv-0" {
		t.Errorf("the first claim is %s", claim)
	}
	if services[0].Name != "quorumkv" || services[1].Name != "quorumkv-headless" || set.Spec.ServiceName != services[1].Name {
		t.Errorf("the services are %s and %s, and the StatefulSet uses %s", services[0].Name, services[1].Name, set.Spec.ServiceName)
	}
	if set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement || !services[1].Spec.PublishNotReadyAddresses {
		t.Error("a takeover needs all pods to start and to reach each other before any of them is ready")
	}
	for name, p := range pods(t, r) {
		if s := p.SecurityContext; *s.RunAsUser != 1001 || *s.RunAsGroup != 1001 || *s.FSGroup != 1001 {
			t.Errorf("%s: %v", name, s)
		}
	}
}

// TestBitnamiNeverBootstraps: with a mistyped release name the volumes are empty. The server rejects --replace in the state "existing".
func TestBitnamiNeverBootstraps(t *testing.T) {
	r := renderBitnami(t, nil)
	requireFlags(t, r, "--initial-cluster-state=existing")
	if got := flags(t, r); slices.Contains(got, "--replace") || slices.Contains(got, "--initial-cluster-state=auto") {
		t.Errorf("flags: %q", got)
	}
	if !strings.Contains(r["NOTES.txt"], "initialClusterState=auto") {
		t.Errorf("the notes do not name the next step:\n%s", r["NOTES.txt"])
	}
	requireFlags(t, renderBitnami(t, values{"initialClusterState": "auto"}), "--initial-cluster-state=auto", "--replace")
}

// TestSeparateTLS covers the combinations that Bitnami's chart offers for the two ports.
func TestSeparateTLS(t *testing.T) {
	const service = "://quorumkv.default.svc.cluster.local:2379"
	for _, c := range []struct {
		name         string
		client, peer values
		// Files are given as SECRET/KEY.
		flags  string
		backup map[string]string
	}{
		{
			name: "no TLS", client: values{}, peer: values{},
			backup: map[string]string{"ENDPOINTS": "http" + service},
		},
		{
			name: "server certificate for clients", client: values{"secret": "c", "certFilename": "cert.pem", "keyFilename": "key.pem"}, peer: values{},
			flags:  "--cert-file=c/cert.pem --key-file=c/key.pem",
			backup: map[string]string{"ENDPOINTS": "https" + service, "CACERT": "c/cert.pem"},
		},
		{
			name: "self-signed for peers", client: values{}, peer: values{"auto": true},
			flags:  "--peer-auto-tls",
			backup: map[string]string{"ENDPOINTS": "http" + service},
		},
		{
			name: "self-signed for clients", client: values{"auto": true}, peer: values{"secret": "p", "caFilename": "ca.pem"},
			flags:  "--auto-tls --peer-cert-file=p/tls.crt --peer-key-file=p/tls.key --peer-trusted-ca-file=p/ca.pem",
			backup: map[string]string{"ENDPOINTS": "https" + service, "INSECURE_SKIP_TLS_VERIFY": "true"},
		},
		{
			name:   "mTLS with two Secrets",
			client: values{"secret": "c", "caFilename": "ca.crt", "clientCertAuth": true},
			peer:   values{"secret": "p", "caFilename": "ca.crt", "clientCertAuth": true},
			flags: "--cert-file=c/tls.crt --key-file=c/tls.key --trusted-ca-file=c/ca.crt --client-cert-auth " +
				"--peer-cert-file=p/tls.crt --peer-key-file=p/tls.key --peer-trusted-ca-file=p/ca.crt --peer-client-cert-auth",
			backup: map[string]string{"ENDPOINTS": "https" + service, "CACERT": "c/ca.crt", "CERT": "c/tls.crt", "KEY": "c/tls.key"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := renderBitnami(t, values{"clientTLS": c.client, "peerTLS": c.peer})
			all, args := pods(t, r), flags(t, r)
			last := slices.Index(args, "--initial-cluster-state=existing")
			for _, arg := range args[:last] {
				port := c.client
				if strings.HasSuffix(arg, ":2380") {
					port = c.peer
				}
				if strings.Contains(arg, "://") && !strings.HasSuffix(arg, ":2381") && strings.Contains(arg, "http://") != (len(port) == 0) {
					t.Errorf("wrong scheme in %s", arg)
				}
			}
			var got []string
			for _, arg := range args[last+1:] {
				if name, file, ok := strings.Cut(arg, "="); ok {
					arg = name + "=" + secretFile(all[release], file)
				}
				got = append(got, arg)
			}
			if strings.Join(got, " ") != c.flags {
				t.Errorf("TLS flags: %q, want %s", got, c.flags)
			}
			backup := all[release+"-backup-hourly"]
			settings := quorumctlSettings(backup)
			for name, value := range settings {
				settings[name] = secretFile(backup, value)
			}
			if !maps.Equal(settings, c.backup) {
				t.Errorf("the backup job has %v, want %v", settings, c.backup)
			}
		})
	}
}

// TestRootPassword: Bitnami's chart enables authentication by default, and only root can save a snapshot.
func TestRootPassword(t *testing.T) {
	all := pods(t, renderBitnami(t, values{"rootPassword": values{"secret": "root", "key": "etcd-root-password"}}))
	for _, name := range []string{release, release + "-backup-hourly"} {
		if got := quorumctlSettings(all[name]); got["USER"] != "root" || got["PASSWORD"] != "root/etcd-root-password" {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// TestReusedValues: `helm upgrade --reuse-values` from an older chart lacks the newer values.
func TestReusedValues(t *testing.T) {
	missing := values{}
	for _, name := range []string{
		"clientTLS", "peerTLS", "rootPassword", "peerServiceSuffix", "clusterDomain", "initialClusterState", "userID", "leaderPriority",
		"requireZones", "clientNamespaces",
	} {
		missing[name] = nil
	}
	got := render(t, missing)
	for name, want := range render(t, nil) {
		if got[name] != want {
			t.Errorf("%s differs from the default:\n%s", name, got[name])
		}
	}
}

func TestLargeUserID(t *testing.T) {
	// Helm reads numbers in values files as floats, which templates print with an exponent.
	if text := render(t, values{"userID": 1000680000.0})["statefulset.yaml"]; !strings.Contains(text, "runAsUser: 1000680000\n") {
		t.Errorf("no such user in:\n%s", text)
	}
}

func TestContradictoryValues(t *testing.T) {
	for _, c := range []struct {
		named  string
		values values
	}{
		{"peerTLS", values{"tlsSecret": "both", "peerTLS": values{"auto": true}}},
		{"peerTLS", values{"peerTLS": values{"auto": true, "secret": "p"}}},
		{"peerTLS", values{"peerTLS": values{"auto": false}}},
		{"clientTLS", values{"clientTLS": values{"certFilename": "cert.pem"}}},
		{"clientTLS", values{"clientTLS": values{"secret": "c", "clientCertAuth": true}}},
		{"rootPassword", values{"rootPassword": "secret"}},
		{"rootPassword", values{"rootPassword": values{"key": "password"}}},
		{"initialClusterState", values{"initialClusterState": "new"}},
		{"userID", values{"userID": 0}},
	} {
		if _, err := Render(c.values); err == nil || !strings.Contains(err.Error(), c.named) {
			t.Errorf("%v: %v", c.values, err)
		}
	}
}
