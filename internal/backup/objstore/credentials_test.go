package objstore

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// echoKey is an S3 mock that lists one object, whose name is the access key and the session token of the request.
func echoKey(w http.ResponseWriter, r *http.Request) {
	_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	id, _, _ := strings.Cut(credential, "/")
	fmt.Fprintf(w, "<ListBucketResult><Contents><Key>prefix/%s,%s</Key></Contents></ListBucketResult>", id, r.Header.Get("X-Amz-Security-Token"))
}

func wantKey(t *testing.T, s Store, want string) {
	t.Helper()
	entries, err := s.List(t.Context(), "")
	must(t, err)
	if entries[0].Name != want {
		t.Errorf("the request has the key and token %q, want %q", entries[0].Name, want)
	}
}

func writeProfiles(t *testing.T, env vars, content string) {
	writeFile(t, filepath.Join(env["HOME"], ".aws", "credentials"), content)
}

func writeConfig(t *testing.T, env vars, content string) {
	writeFile(t, filepath.Join(env["HOME"], ".aws", "config"), content)
}

func profileWithKey(name, id string) string {
	return fmt.Sprintf("[%s]\r\naws_access_key_id = %s\r\naws_secret_access_key = %s\r\n", name, id, testSecret)
}

func withWebIdentity(t *testing.T, env vars, sts http.HandlerFunc) vars {
	token := writeFile(t, filepath.Join(t.TempDir(), "token"), "one\n")
	return env.with("AWS_WEB_IDENTITY_TOKEN_FILE", token, "AWS_ROLE_ARN", "role", "AWS_ENDPOINT_URL_STS", serve(t, sts))
}

// mockSTS issues a key that is named after the role and the token.
func mockSTS(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
		<Credentials><AccessKeyId>%s-%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey><SessionToken>session</SessionToken>
		<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
		r.PostFormValue("RoleArn"), r.PostFormValue("WebIdentityToken"), testSecret, time.Now().Add(time.Hour).Format(time.RFC3339))
}

// mockMetadata is IMDSv2, and a container credentials endpoint at /container.
func mockMetadata(w http.ResponseWriter, r *http.Request) {
	const key = `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "secret", "Token": "session", "Expiration": "2999-01-01T00:00:00Z"}`
	switch r.Method + " " + r.URL.Path + " " + r.Header.Get("X-Aws-Ec2-Metadata-Token") + r.Header.Get("Authorization") {
	case "PUT /latest/api/token ":
		io.WriteString(w, "imds")
	case "GET /latest/meta-data/iam/security-credentials/ imds":
		io.WriteString(w, "role\n")
	case "GET /latest/meta-data/iam/security-credentials/role imds":
		fmt.Fprintf(w, key, "MACHINE")
	case "GET /container pod":
		fmt.Fprintf(w, key, "CONTAINER")
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}

func TestChoiceOfCredentials(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "PROCESS")
	t.Setenv("AWS_PROFILE", "other")
	env := mockEnv(t, echoKey)
	writeProfiles(t, env, "\ufeff"+profileWithKey("default", "DEFAULT")+profileWithKey("other", "OTHER")+"aws_session_token=a=\r\n")
	file := writeFile(t, filepath.Join(t.TempDir(), "file"), profileWithKey("default", "FILE")+profileWithKey("profile config", "CONFIG"))
	web := withWebIdentity(t, env, mockSTS)
	for want, env := range map[string]vars{
		"ENV,token":        web.withKey().with("AWS_SESSION_TOKEN", " token\r\n"),
		"role-one,session": web,
		"DEFAULT,":         env,
		"OTHER,a=":         env.with("AWS_PROFILE", "other"),
		"FILE,":            env.with("AWS_SHARED_CREDENTIALS_FILE", file),
		"CONFIG,":          env.with("AWS_CONFIG_FILE", file, "AWS_PROFILE", "config"),
	} {
		wantKey(t, openMock(t, env, false), want)
		wantKey(t, openMock(t, env, true), want)
	}
}

func TestIncompleteCredentialsDoNotFallBack(t *testing.T) {
	env := mockEnv(t, nil)
	writeProfiles(t, env, profileWithKey("default", "DEFAULT")+"[half]\naws_access_key_id=A\n"+
		"[role]\nrole_arn=r\ncredential_source=Ec2InstanceMetadata\n[loop]\nrole_arn=r\nsource_profile=loop\n")
	for want, env := range map[string]vars{
		"AWS_SECRET_ACCESS_KEY is not": env.with("AWS_ACCESS_KEY_ID", "A"),
		"AWS_ACCESS_KEY_ID is not":     env.with("AWS_SECRET_ACCESS_KEY", testSecret),
		"AWS_ROLE_ARN is not":          env.with("AWS_WEB_IDENTITY_TOKEN_FILE", "token"),
		`"typo" does not exist`:        env.with("AWS_PROFILE", "typo"),
		"incomplete access key":        env.with("AWS_PROFILE", "half"),
		`profile "role" needs`:         env.with("AWS_PROFILE", "role"),
		`profile "loop" needs`:         env.with("AWS_PROFILE", "loop"),
		"AWS_SHARED_CREDENTIALS_FILE":  env.with("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()),
	} {
		_, err := OpenBucket("s3://bucket", Options{Getenv: env.get, InstanceRole: true})
		wantError(t, err, ErrCredentials, want)
	}
}

func TestRejectedProfileIsReadAgain(t *testing.T) {
	for code, kind := range map[string]error{"InvalidAccessKeyId": ErrCredentials, "AccessDenied": ErrDenied} {
		var revoked atomic.Bool
		env := mockEnv(t, func(w http.ResponseWriter, r *http.Request) {
			if auth := r.Header.Get("Authorization"); strings.Contains(auth, "=BAD/") || revoked.Load() && strings.Contains(auth, "=OLD/") {
				respondError(w, http.StatusForbidden, code)
				return
			}
			echoKey(w, r)
		})
		writeProfiles(t, env, profileWithKey("default", "BAD"))
		s := openMock(t, env, false)
		_, err := s.List(t.Context(), "")
		wantError(t, err, kind, `profile "default"`)
		writeProfiles(t, env, profileWithKey("default", "OLD"))
		wantKey(t, s, "OLD,")

		writeProfiles(t, env, profileWithKey("default", "NEW"))
		revoked.Store(true)
		wantKey(t, s, "NEW,")
	}
}

func TestWebIdentityRefresh(t *testing.T) {
	env := withWebIdentity(t, mockEnv(t, nil), mockSTS)
	p := openMock(t, env, false).provider
	_, err := p.Retrieve()
	must(t, err)
	if left := time.Until(p.refreshAt); p.IsExpired() || left > 50*time.Minute {
		t.Errorf("a key that is valid for an hour is refreshed after %v", left)
	}
	writeFile(t, env["AWS_WEB_IDENTITY_TOKEN_FILE"], "two")
	if key, err := p.Retrieve(); key.AccessKeyID != "role-two" {
		t.Errorf("the key after a rotation of the token is %q, %v", key.AccessKeyID, err)
	}
}

// TestIssuerOutage lets STS fail from 50 minutes into the hour for which its key is valid.
func TestIssuerOutage(t *testing.T) {
	for _, end := range []string{"expired", "rejected", "renewed"} {
		env := withWebIdentity(t, mockEnv(t, nil), mockSTS)
		synctest.Test(t, func(t *testing.T) {
			s, sts, s3 := openMock(t, env, false), mockSTS, echoKey
			s.transport.base = inProcess(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost {
					sts(w, r)
				} else {
					s3(w, r)
				}
			})
			wantKey(t, s, "role-one,session")
			sts = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }
			time.Sleep(50 * time.Minute)
			wantKey(t, s, "role-one,session")
			switch end {
			case "expired":
				time.Sleep(10*time.Minute - time.Second)
				wantKey(t, s, "role-one,session")
				time.Sleep(2 * time.Second)
			case "rejected":
				s3 = func(w http.ResponseWriter, _ *http.Request) { respondError(w, http.StatusBadRequest, "ExpiredToken") }
			case "renewed":
				sts = mockSTS
				writeFile(t, env["AWS_WEB_IDENTITY_TOKEN_FILE"], "two")
				time.Sleep(2 * time.Minute)
				wantKey(t, s, "role-two,session")
				return
			}
			_, err := s.List(t.Context(), "")
			wantError(t, err, ErrCredentials, "STS responded with HTTP status 503")
		})
	}
}

func TestInvalidIdentityTokenIsRetried(t *testing.T) {
	var failed atomic.Bool
	env := withWebIdentity(t, mockEnv(t, echoKey), func(w http.ResponseWriter, r *http.Request) {
		if failed.Swap(true) {
			mockSTS(w, r)
			return
		}
		w.WriteHeader(http.StatusBadRequest)
		io.WriteString(w, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>")
	})
	wantKey(t, openMock(t, env, false), "role-one,session")
}

func TestWebIdentityErrors(t *testing.T) {
	env := mockEnv(t, nil)
	writeProfiles(t, env, profileWithKey("default", "DEFAULT"))
	for want, env := range map[string]vars{
		"InvalidIdentityToken": withWebIdentity(t, env, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code><Message>"+testSecret+"</Message></Error></ErrorResponse>")
		}),
		"has no access key": withWebIdentity(t, env, func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"/>`)
		}),
		"HTTP status 307": withWebIdentity(t, env, func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, env["AWS_ENDPOINT_URL"], http.StatusTemporaryRedirect)
		}),
		"malformed":                   withWebIdentity(t, env, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html/>") }),
		"STS is unreachable":          withWebIdentity(t, env, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }),
		"AWS_WEB_IDENTITY_TOKEN_FILE": withWebIdentity(t, env, mockSTS).with("AWS_WEB_IDENTITY_TOKEN_FILE", filepath.Join(t.TempDir(), "missing")),
	} {
		_, err := read(t, openMock(t, env, false), "a")
		wantError(t, err, ErrCredentials, want)
	}
}

func TestInstanceRole(t *testing.T) {
	env, metadata := mockEnv(t, echoKey), serve(t, mockMetadata)
	machine := env.with("AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata+"/", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "")
	wantKey(t, openMock(t, machine, true), "MACHINE,session")

	container := env.with("AWS_CONTAINER_CREDENTIALS_FULL_URI", metadata+"/container")
	token := writeFile(t, filepath.Join(t.TempDir(), "token"), "pod\n")
	wantKey(t, openMock(t, container.with("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token), true), "CONTAINER,session")
	wantKey(t, openMock(t, container.with("AWS_CONTAINER_AUTHORIZATION_TOKEN", "pod"), true), "CONTAINER,session")
	_, err := openMock(t, container, true).List(t.Context(), "")
	wantError(t, err, ErrCredentials, "HTTP status 401")
}

func TestNoDefaultContactsAMetadataService(t *testing.T) {
	var requests atomic.Int32
	metadata := serve(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		mockMetadata(w, r)
	})
	env := mockEnv(t, echoKey).with("AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata, "AWS_CONTAINER_AUTHORIZATION_TOKEN", "pod")
	for _, container := range []string{"", metadata + "/container"} {
		env := env.with("AWS_CONTAINER_CREDENTIALS_FULL_URI", container)
		s, err := OpenBucket("s3://bucket/prefix", Options{Getenv: env.get})
		if err == nil {
			_, err = s.List(t.Context(), "")
		}
		if n := requests.Load(); n != 0 {
			t.Fatalf("the metadata service got %d requests without InstanceRole", n)
		}
		wantError(t, err, ErrCredentials, "--s3-instance-role")

		_, err = openMock(t, env, true).List(t.Context(), "")
		if requests.Swap(0) == 0 || err != nil {
			t.Fatalf("with InstanceRole, the mock counted no request or List failed: %v", err)
		}
	}
}
