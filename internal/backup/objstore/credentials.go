package objstore

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Requests wait for a renewal. While the current key is valid, an attempt is therefore short, and a pause follows its failure.
const earlyRenewalTimeout, earlyRenewalPause = 10 * time.Second, time.Minute

// fetcher obtains an access key, usually from one of minio-go's providers.
type fetcher func(context.Context) (credentials.Value, error)

func static(id, secret, token string) fetcher {
	return func(context.Context) (credentials.Value, error) {
		return credentials.Value{AccessKeyID: id, SecretAccessKey: secret, SessionToken: token, SignerType: credentials.SignatureV4}, nil
	}
}

// provider is the one source of credentials of a bucket. credentials.Credentials caches the result and serializes the calls.
type provider struct {
	source    string // for messages
	fetch     fetcher
	rotates   bool      // the user may have replaced a key that the server rejects
	refreshAt time.Time // unused if the key does not expire
	key       credentials.Value
	rejected  atomic.Bool // S3 has refused key
}

// chooseProvider selects a provider from the configuration alone. If that provider fails, no other is tried.
func chooseProvider(env environment, p profile, region string, instanceRole bool, transport http.RoundTripper) (*provider, error) {
	roles := roles{env, region, transport}
	id, secret := env.get("AWS_ACCESS_KEY_ID"), env.get("AWS_SECRET_ACCESS_KEY")
	role, tokenFile := env.get("AWS_ROLE_ARN"), env.get("AWS_WEB_IDENTITY_TOKEN_FILE")
	switch {
	case id != "" && secret != "":
		return &provider{source: "AWS_ACCESS_KEY_ID", fetch: static(id, secret, env.get("AWS_SESSION_TOKEN"))}, nil
	case id != "":
		return nil, credentialsFailure("set both environment variables", "AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not")
	case secret != "":
		return nil, credentialsFailure("set both environment variables", "AWS_SECRET_ACCESS_KEY is set, but AWS_ACCESS_KEY_ID is not")
	case tokenFile != "" && role == "":
		return nil, credentialsFailure("set AWS_ROLE_ARN to the IAM role to assume", "AWS_WEB_IDENTITY_TOKEN_FILE is set, but AWS_ROLE_ARN is not")
	case tokenFile != "":
		fetch, err := roles.assume(profile{settings: map[string]string{
			"role_arn": role, "web_identity_token_file": tokenFile, "role_session_name": env.get("AWS_ROLE_SESSION_NAME"),
		}}, nil)
		return &provider{source: "the web identity", fetch: fetch}, err
	case instanceRole && p.settings["aws_access_key_id"] == "" && p.settings["role_arn"] == "" && p.external.Filename == "":
		return roles.ofInstance()
	}
	_, err := roles.ofProfile(p.name, 0)
	return &provider{source: fmt.Sprintf("profile %q", p.name), rotates: true, fetch: func(ctx context.Context) (credentials.Value, error) {
		fetch, err := roles.ofProfile(p.name, 0) // reads the files again
		if err != nil {
			return credentials.Value{}, err
		}
		return fetch(ctx)
	}}, err
}

func (p *provider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	ctx := context.Background()
	if cc != nil && cc.Context != nil {
		ctx = cc.Context
	}
	if p.isValid() {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, earlyRenewalTimeout)
		defer cancel()
	}
	key, err := p.fetch(ctx)
	if err == nil && (key.AccessKeyID == "" || key.SecretAccessKey == "") { // minio-go would send anonymous requests
		err = credentialsFailure("check the credentials endpoint or process", "the response for %s has no access key", p.source)
	}
	now := time.Now().Round(0) // wall clock, which advances during a suspend
	switch {
	case err == nil:
		p.key, p.refreshAt = key, now.Add(key.Expiration.Sub(now)/5*4)
		p.rejected.Store(false)
	case p.isValid():
		p.refreshAt = now.Add(min(earlyRenewalPause, p.key.Expiration.Sub(now)))
		return p.key, nil
	}
	return key, err
}

// isValid reports whether the provider has a temporary key that can still be used.
func (p *provider) isValid() bool { return !p.rejected.Load() && time.Now().Before(p.key.Expiration) }

func (p *provider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p *provider) IsExpired() bool {
	return !p.key.Expiration.IsZero() && time.Now().After(p.refreshAt)
}

func credentialsFailure(hint, format string, args ...any) *failure {
	return &failure{kind: ErrCredentials, text: fmt.Sprintf(format, args...), hint: hint}
}
