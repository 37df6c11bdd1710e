package objstore

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestProfileWithRole(t *testing.T) {
	sts := serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, signer, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		signer, _, _ = strings.Cut(signer, "/")
		fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials>
			<AccessKeyId>%s(%s)</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>%s</SessionToken>
			</Credentials></%[1]sResult></%[1]sResponse>`, r.PostFormValue("Action"), r.PostFormValue("RoleArn"),
			signer+r.PostFormValue("WebIdentityToken"), r.PostFormValue("RoleSessionName")+r.PostFormValue("ExternalId"))
	})
	env := mockEnv(t, echoKey).with("AWS_ENDPOINT_URL_STS", sts)
	writeProfiles(t, env, profileWithKey("default", "DEFAULT")+profileWithKey("own", "OWN"))
	writeConfig(t, env, "[profile web]\nrole_arn = web\nrole_session_name = nightly\nweb_identity_token_file = "+
		writeFile(t, filepath.Join(t.TempDir(), "token"), "jwt\n")+
		"\n[profile key]\nrole_arn = key\nsource_profile = default\nexternal_id = -7"+
		"\n[profile own]\nrole_arn = own\nsource_profile = own\n[profile chained]\nrole_arn = chained\nsource_profile = web\n")
	for name, want := range map[string]string{
		"web": "web(jwt),nightly", "key": "key(DEFAULT),quorumctl-7", "own": "own(OWN),quorumctl", "chained": "chained(web(jwt)),quorumctl",
	} {
		wantKey(t, openMock(t, env.with("AWS_PROFILE", name), true), want)
	}
}

func TestProfileWithSSO(t *testing.T) {
	env := mockEnv(t, echoKey).with("AWS_ENDPOINT_URL_SSO", serve(t, func(w http.ResponseWriter, r *http.Request) {
		if token := r.Header.Get("X-Amz-Sso_bearer_token"); token != "valid" {
			http.Error(w, token, http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"roleCredentials": {"accessKeyId": %q, "secretAccessKey": "s", "sessionToken": "t", "expiration": %d}}`,
			r.FormValue("role_name"), time.Now().Add(time.Hour).UnixMilli())
	}))
	t.Setenv("HOME", env["HOME"]) // where minio-go looks for the token
	writeConfig(t, env, "[default]\nsso_session = corp\nsso_account_id = 1\nsso_role_name = BACKUP\n[sso-session corp]\nsso_region = r\n")
	login := func(token string, year int) {
		writeFile(t, filepath.Join(env["HOME"], ".aws", "sso", "cache", fmt.Sprintf("%x.json", sha1.Sum([]byte("corp")))),
			fmt.Sprintf(`{"accessToken": %q, "expiresAt": "%d-01-01T00:00:00Z"}`, token, year))
	}
	s := openMock(t, env, true)
	fails := func(text string) {
		t.Helper()
		_, err := s.List(t.Context(), "")
		wantError(t, err, ErrCredentials, text)
	}
	fails("reading cached SSO token")
	login(testSecret, 2000)
	fails("token is expired")
	login(testSecret, 2999)
	fails("SSO responded with HTTP status 401")
	login("valid", 2999)
	wantKey(t, s, "BACKUP,t")
}

func TestProfileWithProcess(t *testing.T) {
	env, script := mockEnv(t, echoKey).with("AWS_PROFILE", "a b"), filepath.Join(t.TempDir(), "script")
	writeConfig(t, env, "[profile \"a b\"]\ncredential_process = sh "+script)
	writeFile(t, script, `echo '{"Version": 1, "AccessKeyId": "PROCESS", "SecretAccessKey": "s"}'`)
	s := openMock(t, env, true)
	wantKey(t, s, "PROCESS,")
	must(t, os.Remove(script))
	wantKey(t, s, "PROCESS,") // a key without an expiry time is cached

	for text, want := range map[string]string{
		"echo " + testSecret + " >&2; exit 3":         "exit status 3",
		`echo '{"Expiration": "` + testSecret + `"}'`: "malformed",
		"echo {}": "has no access key",
	} {
		writeFile(t, script, text)
		_, err := openMock(t, env, true).List(t.Context(), "")
		wantError(t, err, ErrCredentials, want)
	}

	// The process runs until the end of the test removes its script.
	writeFile(t, script, "while test -e $0; do sleep 0.1; done")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := openMock(t, env, true).List(ctx, ""); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("with a process that does not end: %v", err)
	}

	writeConfig(t, env, "[profile a b]\n"+testSecret+"\ncredential_process = sh "+script)
	_, err := openMock(t, env, true).List(t.Context(), "")
	wantError(t, err, ErrCredentials, "malformed")
}
