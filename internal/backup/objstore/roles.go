package objstore

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"
)

// webIdentity exchanges an OIDC token, such as a Kubernetes service account token, for temporary credentials at STS.
func webIdentity(env environment, region string, transport http.RoundTripper) (*provider, error) {
	role := env.get("AWS_ROLE_ARN")
	if role == "" {
		return nil, credentialsFailure("set AWS_ROLE_ARN to the IAM role to assume", "AWS_WEB_IDENTITY_TOKEN_FILE is set, but AWS_ROLE_ARN is not")
	}
	source, value := env.lookup("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL")
	endpoint, err := parseEndpoint(source, cmp.Or(value, awsEndpoint("sts", region).String()))
	if err != nil {
		return nil, err
	}
	sts := roleService{name: "STS", transport: transport, timeout: 10 * time.Second,
		hint: "check AWS_ROLE_ARN, the trust policy of the role, and the STS endpoint (AWS_ENDPOINT_URL_STS)"}
	return &provider{source: "the web identity", fetch: func(ctx context.Context) (accessKey, error) {
		token, err := readToken(env, "AWS_WEB_IDENTITY_TOKEN_FILE")
		if err != nil {
			return accessKey{}, err
		}
		form := url.Values{
			"Action": {"AssumeRoleWithWebIdentity"}, "Version": {"2011-06-15"}, "WebIdentityToken": {token},
			"RoleArn": {role}, "RoleSessionName": {cmp.Or(env.get("AWS_ROLE_SESSION_NAME"), "quorumctl")},
		}
		body, err := sts.request(ctx, http.MethodPost, endpoint.String(), form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
		var response struct {
			Key accessKey `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
		}
		if err == nil && xml.Unmarshal(body, &response) != nil {
			err = sts.malformed()
		}
		return response.Key, err
	}}, nil
}

// roleOfInstance uses the container credentials endpoint (ECS, EKS Pod Identity) if one is configured, and otherwise the EC2 instance
// metadata service (IMDSv2). Requests to either bypass HTTP proxies.
func roleOfInstance(env environment) (*provider, error) {
	service := roleService{transport: newTransport(nil, nil), timeout: 5 * time.Second}
	if uri := env.get("AWS_CONTAINER_CREDENTIALS_FULL_URI"); uri != "" {
		return containerRole(env, service, "AWS_CONTAINER_CREDENTIALS_FULL_URI", uri)
	}
	if uri := env.get("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); uri != "" {
		return containerRole(env, service, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "http://169.254.170.2"+uri)
	}
	const variable = "AWS_EC2_METADATA_SERVICE_ENDPOINT"
	endpoint, err := parseEndpoint(variable, cmp.Or(env.get(variable), "http://169.254.169.254"))
	if err != nil {
		return nil, err
	}
	service.name = "the instance metadata service"
	service.hint = "check that the machine has an IAM role; in a container, the hop limit of the metadata service must be at least 2"
	latest := strings.TrimSuffix(endpoint.String(), "/") + "/latest/"
	return &provider{source: "the instance role", fetch: func(ctx context.Context) (accessKey, error) {
		token, err := service.request(ctx, http.MethodPut, latest+"api/token", "", "X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
		if err != nil {
			return accessKey{}, err
		}
		const tokenHeader = "X-Aws-Ec2-Metadata-Token"
		roles := latest + "meta-data/iam/security-credentials/"
		names, err := service.request(ctx, http.MethodGet, roles, "", tokenHeader, string(token))
		if err != nil {
			return accessKey{}, err
		}
		role, _, _ := strings.Cut(strings.TrimSpace(string(names)), "\n")
		return service.getKey(ctx, roles+url.PathEscape(role), tokenHeader, string(token))
	}}, nil
}

func containerRole(env environment, service roleService, variable, uri string) (*provider, error) {
	endpoint, err := parseEndpoint(variable, uri)
	if err != nil {
		return nil, err
	}
	if endpoint.Scheme == "http" && !isLocalHost(endpoint.Hostname()) {
		return nil, credentialsFailure("use https, or a loopback or link-local address", "%s names a remote host without TLS", variable)
	}
	service.name, service.hint = "the container credentials endpoint", "check "+variable+" and the IAM role of the task or pod"
	return &provider{source: "the container role", fetch: func(ctx context.Context) (key accessKey, err error) {
		token := env.get("AWS_CONTAINER_AUTHORIZATION_TOKEN")
		if env.get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") != "" {
			if token, err = readToken(env, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); err != nil {
				return key, err
			}
		}
		return service.getKey(ctx, uri, "Authorization", token)
	}}, nil
}

func isLocalHost(host string) bool {
	const podIdentityAgent = "fd00:ec2::23"
	ip, _ := netip.ParseAddr(host)
	return host == "localhost" || host == podIdentityAgent || ip.IsLoopback() || ip.IsLinkLocalUnicast()
}

// readToken reads the file that variable names. Such files are rotated, so each refresh reads the file again.
func readToken(env environment, variable string) (string, error) {
	token, err := os.ReadFile(env.get(variable))
	if err != nil {
		return "", credentialsFailure("check "+variable+" and the permissions of the file", "%v", err)
	}
	return strings.TrimSpace(string(token)), nil
}

// roleService is an HTTP service that issues temporary credentials. Its failures match ErrCredentials.
type roleService struct {
	name, hint string
	transport  http.RoundTripper
	timeout    time.Duration
}

// request sends one request with at most one header, and returns the response body. It does not follow redirects.
func (s roleService) request(ctx context.Context, method, url, body, header, value string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, credentialsFailure(s.hint, "the URL of %s is invalid", s.name)
	}
	if value != "" {
		request.Header.Set(header, value)
	}
	var content []byte
	response, err := s.transport.RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		content, err = io.ReadAll(io.LimitReader(response.Body, 1<<20))
	}
	if err != nil {
		f := credentialsFailure(s.hint, "%s did not respond within %v", s.name, s.timeout)
		if cause, ok := errors.AsType[*failure](err); ok && ctx.Err() == nil {
			f.text, f.attempts = s.name+" is unreachable: "+cause.text, cause.attempts
		}
		return nil, f
	}
	if response.StatusCode == http.StatusOK {
		return content, nil
	}
	// The message of the response is left out, because it can quote the token.
	var reason struct {
		Code string `xml:"Error>Code"`
	}
	_ = xml.Unmarshal(content, &reason) // only STS sends a code
	f := credentialsFailure(s.hint, "%s responded with %s", s.name, describeStatus(response.StatusCode, reason.Code))
	if isTemporary(response.StatusCode, reason.Code) {
		f.attempts = maxAttempts
	}
	return nil, f
}

func (s roleService) getKey(ctx context.Context, url, header, value string) (key accessKey, err error) {
	body, err := s.request(ctx, http.MethodGet, url, "", header, value)
	if err == nil && json.Unmarshal(body, &key) != nil {
		err = s.malformed()
	}
	return key, err
}

func (s roleService) malformed() error {
	return credentialsFailure(s.hint, "%s sent a malformed response", s.name)
}
