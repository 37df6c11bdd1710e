package objstore

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// The test only computes the addresses. It sends no request.
func TestEndpointAndRegion(t *testing.T) {
	home := vars{"HOME": t.TempDir()}
	writeFile(t, filepath.Join(home["HOME"], ".aws", "config"), "\ufeff[profile  plain] # comment\r\nregion = r1\r\nendpoint_url = http://plain.test\r\n"+
		"[profile nested]\ns3 =\n  endpoint_url = http://nested.test\nregion = r2\n"+
		"[profile shared]\nservices = local\n[services local]\ns3 =\n  endpoint_url = http://shared.test\nsts =\n  endpoint_url = http://sts.test\n")
	plain := home.with("AWS_PROFILE", "plain")
	for _, c := range []struct {
		env              vars
		endpoint, region string
	}{
		{home, "https://s3.amazonaws.com", ""},
		{home.with("AWS_REGION", "cn-north-1"), "https://s3.cn-north-1.amazonaws.com.cn", "cn-north-1"},
		{plain, "http://plain.test", "r1"},
		{home.with("AWS_PROFILE", "nested"), "http://nested.test", "r2"},
		{home.with("AWS_PROFILE", "shared"), "http://shared.test", ""},
		{plain.with("AWS_ENDPOINT_URL", " http://all.test\r", "AWS_DEFAULT_REGION", "r3\r"), "http://all.test", "r3"},
		{plain.with("AWS_ENDPOINT_URL", "http://all.test", "AWS_ENDPOINT_URL_S3", "http://s3.test", "AWS_DEFAULT_REGION", "r3", "AWS_REGION", "r4"),
			"http://s3.test", "r4"},
	} {
		p, err := loadProfile(c.env.get, cmp.Or(c.env["AWS_PROFILE"], "default"))
		must(t, err)
		region, err := chooseRegion(c.env.get, p)
		must(t, err)
		endpoint, err := chooseEndpoint(c.env.get, p, "s3", region)
		must(t, err)
		if endpoint.String() != c.endpoint || region != c.region {
			t.Errorf("%v: got %s in %q, want %s in %q", c.env, endpoint, region, c.endpoint, c.region)
		}
	}
}

func TestInvalidConfiguration(t *testing.T) {
	env := mockEnv(t, nil).withKey()
	for _, c := range [][2]string{
		{"AWS_ENDPOINT_URL", "127.0.0.1:9000"},
		{"AWS_ENDPOINT_URL", "http://127.0.0.1/bucket"},
		{"AWS_ENDPOINT_URL_S3", "http://key:" + testSecret + "@127.0.0.1"},
		{"AWS_REGION", "eu west"},
		{"AWS_CA_BUNDLE", filepath.Join(t.TempDir(), "missing")},
		{"AWS_CA_BUNDLE", writeFile(t, filepath.Join(t.TempDir(), "empty"), "")},
	} {
		_, err := OpenBucket("s3://bucket", Options{Getenv: env.with(c[0], c[1]).get})
		wantError(t, err, nil, c[0])
	}
}

func TestCABundle(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, emptyListing) }))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	env := mockEnv(t, nil).withKey().with("AWS_ENDPOINT_URL", server.URL)
	_, err := openMock(t, env, false).List(t.Context(), "")
	wantError(t, err, ErrUnreachable, "AWS_CA_BUNDLE")

	ca := writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	_, err = openMock(t, env.with("AWS_CA_BUNDLE", ca), false).List(t.Context(), "")
	must(t, err)
	writeConfig(t, env, "[default]\nca_bundle = "+ca)
	_, err = openMock(t, env, false).List(t.Context(), "")
	must(t, err)
}

func TestMozillaRootsOnlyWithoutSystemRoots(t *testing.T) {
	system := x509.NewCertPool()
	load := func() (*x509.CertPool, error) { return system, nil }
	if roots, _ := chooseRoots(vars{}.get, profile{}, load); roots.Equal(system) {
		t.Error("no CA is trusted on a system without roots")
	}
	system.AddCert(&x509.Certificate{Raw: []byte("a CA")})
	if roots, _ := chooseRoots(vars{}.get, profile{}, load); roots != system {
		t.Error("the roots of the system are ignored")
	}
}

func TestProxyVariables(t *testing.T) {
	proxy := chooseProxy(vars{"HTTPS_PROXY": "http://proxy.test\r", "no_proxy": "direct.test"}.get)
	for url, want := range map[string]bool{"https://s3.test": true, "https://direct.test": false, "http://s3.test": false} {
		if got, err := proxy(httptest.NewRequest(http.MethodGet, url, nil)); err != nil || (got != nil) != want {
			t.Errorf("the proxy for %s is %v, %v", url, got, err)
		}
	}
}

func TestFileSyntax(t *testing.T) {
	env := mockEnv(t, echoKey).with("AWS_DEFAULT_PROFILE", "a b")
	writeProfiles(t, env, profileWithKey("default", "DEFAULT"))
	const plain = "[profile a b]\naws_access_key_id = A\naws_secret_access_key = s\naws_session_token = t:1=\n"
	for _, text := range []string{
		plain,
		strings.ReplaceAll(plain, " = ", ": "),
		strings.ReplaceAll(plain, "a b", `"a b"`),
		strings.ReplaceAll(plain, "= A", `= "A" # quoted`),
		strings.ReplaceAll(plain, "\n", "\r"),
		"\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00", // UTF-16, as PowerShell writes it
	} {
		writeConfig(t, env, text)
		wantKey(t, openMock(t, env, false), "A,t:1=")
	}
}

func TestAddressingStyle(t *testing.T) {
	var got string
	env := mockEnv(t, func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := strings.Cut(r.Host, ":")
		got = host + r.URL.Path
		io.WriteString(w, emptyListing)
	}).withKey()
	server := strings.TrimPrefix(env["AWS_ENDPOINT_URL"], "http://")
	named := env.with("AWS_ENDPOINT_URL", strings.Replace(env["AWS_ENDPOINT_URL"], "127.0.0.1", "localhost", 1))
	writeConfig(t, env, "[default]\ns3 =\n  addressing_style = virtual\n")
	for want, env := range map[string]vars{
		"bucket.localhost/": named,
		"localhost/bucket/": named.with("AWS_S3_ADDRESSING_STYLE", "path"),
		"127.0.0.1/bucket/": env,
	} {
		b := openMock(t, env, false)
		b.transport.base = &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dial(ctx, network, server)
		}}
		if _, err := b.List(t.Context(), ""); err != nil || got != want {
			t.Errorf("the request went to %s, want %s; %v", got, want, err)
		}
	}
	_, err := OpenBucket("s3://bucket", Options{Getenv: named.with("AWS_S3_ADDRESSING_STYLE", "dns").get})
	wantError(t, err, nil, "auto, path or virtual")
}

// OpenBucket makes no request, so this test contacts no endpoint.
func TestIgnoredEndpointSettings(t *testing.T) {
	explicit := mockEnv(t, nil).withKey()
	writeConfig(t, explicit, "[profile dual]\nuse_dualstack_endpoint = true\n")
	env := explicit.with("AWS_ENDPOINT_URL", "")
	for want, env := range map[string]vars{
		"AWS_USE_FIPS_ENDPOINT":  env.with("AWS_USE_FIPS_ENDPOINT", "True", "AWS_USE_DUALSTACK_ENDPOINT", "false"),
		"use_dualstack_endpoint": env.with("AWS_PROFILE", "dual"),
		"":                       explicit.with("AWS_USE_FIPS_ENDPOINT", "true"),
	} {
		got := ""
		if _, err := OpenBucket("s3://bucket", Options{Getenv: env.get, Ignored: func(s string) { got += s }}); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
