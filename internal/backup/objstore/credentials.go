package objstore

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// provider is the one source of credentials of a bucket. It replaces minio-go's providers, which read the environment of the process.
// credentials.Credentials caches the result and serializes the calls.
type provider struct {
	source    string // for messages
	fetch     func(context.Context) (accessKey, error)
	refreshAt time.Time // zero if the key does not expire
}

// accessKey has the field names of the responses of STS and of the metadata services.
type accessKey struct {
	ID         string `xml:"AccessKeyId" json:"AccessKeyId"`
	Secret     string `xml:"SecretAccessKey" json:"SecretAccessKey"`
	Token      string `xml:"SessionToken" json:"Token"`
	Expiration time.Time
}

// chooseProvider selects a provider from the configuration alone. If that provider fails, no other is tried.
func chooseProvider(env environment, p profile, region string, instanceRole bool, transport http.RoundTripper) (*provider, error) {
	key := accessKey{ID: env.get("AWS_ACCESS_KEY_ID"), Secret: env.get("AWS_SECRET_ACCESS_KEY"), Token: env.get("AWS_SESSION_TOKEN")}
	switch {
	case key.ID != "" && key.Secret != "":
		return &provider{source: "AWS_ACCESS_KEY_ID", fetch: func(context.Context) (accessKey, error) { return key, nil }}, nil
	case key.ID != "":
		return nil, credentialsFailure("set both environment variables", "AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not")
	case key.Secret != "":
		return nil, credentialsFailure("set both environment variables", "AWS_SECRET_ACCESS_KEY is set, but AWS_ACCESS_KEY_ID is not")
	case env.get("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return webIdentity(env, region, transport)
	case instanceRole && p.settings["aws_access_key_id"] == "" && p.unsupportedSetting() == "":
		return roleOfInstance(env)
	}
	if _, err := p.accessKey(); err != nil {
		return nil, err
	}
	// The files are read again after the server rejects the key, so a rotated key needs no restart.
	return &provider{source: fmt.Sprintf("profile %q", p.name), fetch: func(context.Context) (accessKey, error) {
		p, err := loadProfile(env)
		if err != nil {
			return accessKey{}, err
		}
		return p.accessKey()
	}}, nil
}

func (p profile) accessKey() (accessKey, error) {
	key := accessKey{ID: p.settings["aws_access_key_id"], Secret: p.settings["aws_secret_access_key"], Token: p.settings["aws_session_token"]}
	switch setting := p.unsupportedSetting(); {
	case setting != "":
		return key, credentialsFailure("export its credentials with: aws configure export-credentials --format env",
			"profile %q uses %s, which is not supported", p.name, setting)
	case key.ID == "" && key.Secret == "":
		return key, credentialsFailure("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE; "+
			"to use the IAM role of this machine or container, add --s3-instance-role",
			"AWS_ACCESS_KEY_ID is not set, and profile %q has no access key%s", p.name, p.where())
	case key.ID == "" || key.Secret == "":
		return key, credentialsFailure("set both aws_access_key_id and aws_secret_access_key", "profile %q has an incomplete access key", p.name)
	}
	return key, nil
}

// unsupportedSetting returns the setting with which the AWS CLI would obtain credentials in a way that this package does not implement.
func (p profile) unsupportedSetting() string {
	for _, name := range []string{"role_arn", "sso_session", "sso_start_url", "credential_process"} {
		if p.settings[name] != "" {
			return name
		}
	}
	return ""
}

func (p *provider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	ctx := context.Background()
	if cc != nil && cc.Context != nil {
		ctx = cc.Context
	}
	key, err := p.fetch(ctx)
	if err != nil {
		return credentials.Value{}, err
	}
	if key.ID == "" || key.Secret == "" { // minio-go would send anonymous requests
		return credentials.Value{}, credentialsFailure("check the address of the credentials endpoint", "the response for %s has no access key", p.source)
	}
	if !key.Expiration.IsZero() {
		p.refreshAt = time.Now().Add(time.Until(key.Expiration) / 5 * 4).Round(0) // wall clock, which advances during a suspend
	}
	return credentials.Value{AccessKeyID: key.ID, SecretAccessKey: key.Secret, SessionToken: key.Token, SignerType: credentials.SignatureV4}, nil
}

func (p *provider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p *provider) IsExpired() bool { return !p.refreshAt.IsZero() && time.Now().After(p.refreshAt) }

func credentialsFailure(hint, format string, args ...any) *failure {
	return &failure{kind: ErrCredentials, text: fmt.Sprintf(format, args...), hint: hint}
}
