package objstore

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// roles configures minio-go's providers of temporary credentials. It gives each an explicit endpoint: the library's default for a
// missing one is the instance metadata service.
type roles struct {
	env       environment
	region    string
	transport http.RoundTripper
}

// ofProfile returns the credentials of a profile, to which depth source_profile settings have led.
func (r roles) ofProfile(name string, depth int) (fetcher, error) {
	p, err := loadProfile(r.env, name)
	if err != nil {
		return nil, err
	}
	id, secret, source := p.settings["aws_access_key_id"], p.settings["aws_secret_access_key"], p.settings["source_profile"]
	switch {
	case p.settings["role_arn"] == "" || depth > 0 && id != "": // as in the AWS CLI, a profile can be its own source
	case p.settings["web_identity_token_file"] != "":
		return r.assume(p, nil)
	case source == "" || p.settings["mfa_serial"] != "" || depth == 5:
		return nil, credentialsFailure("export its credentials with: aws configure export-credentials --format env",
			"role_arn of profile %q needs web_identity_token_file, or a source_profile with credentials and no mfa_serial", name)
	default:
		key, err := r.ofProfile(source, depth+1)
		if err != nil {
			return nil, err
		}
		return r.assume(p, key)
	}
	switch {
	case id != "" && secret != "":
		return static(id, secret, p.settings["aws_session_token"]), nil
	case id != "" || secret != "":
		return nil, credentialsFailure("set both aws_access_key_id and aws_secret_access_key", "profile %q has an incomplete access key", name)
	case p.external.Filename != "":
		return r.external(p)
	}
	return nil, credentialsFailure("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE; "+
		"to use the IAM role of this machine or container, add --s3-instance-role",
		"AWS_ACCESS_KEY_ID is not set, and profile %q has no access key%s", name, p.where())
}

// assume obtains the credentials of a profile's role from STS, in exchange for the key of source, or else for a web identity token.
func (r roles) assume(p profile, source fetcher) (fetcher, error) {
	endpoint, err := chooseEndpoint(r.env, p, "sts", r.region)
	sts := issuer{name: "STS", transport: r.transport, hint: "check the ARN and the trust policy of the role, and AWS_ENDPOINT_URL_STS"}
	role, session := p.settings["role_arn"], cmp.Or(p.settings["role_session_name"], "quorumctl")
	if source != nil {
		return func(ctx context.Context) (credentials.Value, error) {
			key, err := source(ctx)
			if err != nil {
				return key, err
			}
			return sts.retrieve(ctx, &credentials.STSAssumeRole{STSEndpoint: endpoint.String(), Options: credentials.STSAssumeRoleOptions{
				AccessKey: key.AccessKeyID, SecretKey: key.SecretAccessKey, SessionToken: key.SessionToken,
				Location: cmp.Or(r.region, "us-east-1"), RoleARN: role, RoleSessionName: session, ExternalID: p.settings["external_id"],
			}})
		}, err
	}
	sts.edit = func(r *http.Request) error { // STSWebIdentity has no exported field for the session name
		err := r.ParseForm()
		r.PostForm.Set("RoleSessionName", session)
		form := r.PostForm.Encode()
		r.Body, r.ContentLength, r.GetBody = io.NopCloser(strings.NewReader(form)), int64(len(form)), nil
		return err
	}
	token := func() (*credentials.WebIdentityToken, error) {
		token, err := readToken(p.settings["web_identity_token_file"], "AWS_WEB_IDENTITY_TOKEN_FILE or web_identity_token_file")
		return &credentials.WebIdentityToken{Token: token}, err
	}
	return func(ctx context.Context) (credentials.Value, error) {
		return sts.retrieve(ctx, &credentials.STSWebIdentity{STSEndpoint: endpoint.String(), RoleARN: role, GetWebIDTokenExpiry: token})
	}, err
}

// external uses the token that `aws sso login` has cached, or runs the profile's credential_process.
func (r roles) external(p profile) (fetcher, error) {
	i := issuer{name: "SSO", transport: r.transport, hint: "run `aws sso login`, and check the profile"}
	if p.settings["sso_session"]+p.settings["sso_start_url"] == "" {
		i.name, i.hint = "credential_process", "run the command to see its error; it needs at least one argument, and cannot contain quotes"
	}
	if value := r.env.get("AWS_ENDPOINT_URL_SSO"); value != "" {
		portal, err := parseEndpoint("AWS_ENDPOINT_URL_SSO", value)
		if err != nil {
			return nil, err
		}
		i.edit = func(r *http.Request) error {
			r.URL.Scheme, r.URL.Host, r.Host = portal.Scheme, portal.Host, ""
			return nil
		}
	}
	return func(ctx context.Context) (credentials.Value, error) { return i.retrieve(ctx, new(p.external)) }, nil
}

// ofInstance uses the container credentials endpoint (ECS, EKS Pod Identity) if one is configured, and otherwise the EC2 instance
// metadata service (IMDSv2). Requests to either bypass HTTP proxies.
func (r roles) ofInstance() (*provider, error) {
	i := issuer{name: "the instance metadata service", transport: newTransport(nil, nil),
		hint: "check that the machine has an IAM role; in a container, the hop limit of the metadata service must be at least 2"}
	source, iam := "the instance role", credentials.IAM{}
	variable, uri := r.env.lookup("AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
	if variable == "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI" {
		uri = credentials.DefaultECSRoleEndpoint + uri
	}
	if iam.Container.CredentialsFullURI = uri; uri == "" {
		variable = "AWS_EC2_METADATA_SERVICE_ENDPOINT"
		uri = strings.TrimSuffix(cmp.Or(r.env.get(variable), credentials.DefaultIAMRoleEndpoint), "/")
	} else {
		source, i.name, i.hint = "the container role", "the container credentials endpoint", "check "+variable+" and the IAM role of the task or pod"
		i.edit = r.authorizeContainer
	}
	endpoint, err := parseEndpoint(variable, uri)
	if err == nil && i.edit != nil && endpoint.Scheme == "http" && !isLocalHost(endpoint.Hostname()) {
		err = credentialsFailure("use https, or a loopback or link-local address", "%s names a remote host without TLS", variable)
	}
	iam.Endpoint = uri
	return &provider{source: source, fetch: func(ctx context.Context) (credentials.Value, error) { return i.retrieve(ctx, new(iam)) }}, err
}

// authorizeContainer sets the token itself, because minio-go does not remove the newline at the end of a token file.
func (r roles) authorizeContainer(request *http.Request) (err error) {
	token := r.env.get("AWS_CONTAINER_AUTHORIZATION_TOKEN")
	if path := r.env.get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); path != "" {
		token, err = readToken(path, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")
	}
	if token != "" {
		request.Header.Set("Authorization", token)
	}
	return err
}

func isLocalHost(host string) bool {
	const podIdentityAgent = "fd00:ec2::23"
	ip, _ := netip.ParseAddr(host)
	return host == "localhost" || host == podIdentityAgent || ip.IsLoopback() || ip.IsLinkLocalUnicast()
}

// readToken reads a token file. Such files are rotated, so each refresh reads the file again. The error omits the path, which may be
// the token itself.
func readToken(path, setting string) (string, error) {
	token, err := os.ReadFile(path)
	if err != nil {
		return "", credentialsFailure("check "+setting+" and the permissions of the file", "cannot read the token file: %v", errors.Unwrap(err))
	}
	return strings.TrimSpace(string(token)), nil
}
