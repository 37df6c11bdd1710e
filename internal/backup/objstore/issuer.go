package objstore

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os/exec"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const issuerTimeout = time.Minute

// issuer is a service or a process that issues temporary credentials. It runs one of minio-go's providers, and is the HTTP transport of
// that provider, so that no redirect is followed and no response, which can quote a token, gets into an error. Its failures match
// ErrCredentials.
type issuer struct {
	name, hint string
	transport  http.RoundTripper
	edit       func(*http.Request) error // may be nil
}

func (i issuer) retrieve(ctx context.Context, p credentials.Provider) (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, issuerTimeout)
	defer cancel()
	var key credentials.Value
	done := make(chan error, 1)
	go func() { // minio-go runs a credential_process without a context
		var err error
		key, err = p.RetrieveWithCredContext(&credentials.CredContext{Context: ctx, Client: &http.Client{Transport: i}})
		done <- err
	}()
	select {
	case err := <-done:
		return key, i.explain(err)
	case <-ctx.Done():
		return credentials.Value{}, credentialsFailure(i.hint, "%s did not respond within %v", i.name, issuerTimeout)
	}
}

// explain repeats only those errors of minio-go that cannot quote a response or a line of the credentials file.
func (i issuer) explain(err error) error {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*exec.ExitError)), errors.As(err, new(*exec.Error)), errors.As(err, new(*fs.PathError)),
		strings.HasPrefix(err.Error(), "profile "), strings.Contains(err.Error(), "SSO "), strings.Contains(err.Error(), "process args"):
		return credentialsFailure(i.hint, "%s failed: %s", i.name, oneLine(err.Error()))
	}
	return credentialsFailure(i.hint, "the configuration or the response of %s is malformed", i.name)
}

func (i issuer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r = r.Clone(r.Context()); i.edit != nil {
		if err := i.edit(r); err != nil {
			return nil, err
		}
	}
	response, err := i.transport.RoundTrip(r)
	if cause, ok := errors.AsType[*failure](err); ok {
		f := credentialsFailure(i.hint, "%s is unreachable: %s", i.name, cause.text)
		if f.attempts = cause.attempts; f.attempts == 1 {
			f.attempts = 3 // a timeout, and minio-go gives the metadata service only one second
		}
		return nil, f
	}
	if err != nil || response.StatusCode == http.StatusOK {
		return response, err
	}
	defer response.Body.Close()
	var reason struct {
		Code string `xml:"Error>Code"`
	}
	_ = xml.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&reason) // only STS sends a code
	f := credentialsFailure(i.hint, "%s responded with %s", i.name, describeStatus(response.StatusCode, reason.Code))
	if isTemporary(response.StatusCode, reason.Code) {
		f.attempts = maxAttempts
	}
	return nil, f
}
