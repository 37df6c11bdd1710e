package objstore

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"github.com/minio/minio-go/v7"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// failure is the classified cause of an [Error]. It does not wrap the original error: a missing token file must not look like a missing
// object, nor a connect timeout like the end of the caller's context.
type failure struct {
	kind       error // one of the Err values of this package, errNoObject or nil
	text, hint string
	code       string // the S3 error code, if any
	attempts   int    // how many failures of this kind end an operation; 0 and 1 mean no retry
	permanent  bool   // see isPermanent
}

func (f *failure) Error() string {
	switch {
	case f.kind == nil:
		return f.text
	case f.text == "":
		return f.kind.Error()
	}
	return f.kind.Error() + ": " + f.text
}

func (f *failure) Unwrap() error { return f.kind }

// isPermanent reports whether the failure ends even a transfer that has begun.
func (f *failure) isPermanent() bool {
	switch f.code {
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidArgument", "InvalidRequest", "NotImplemented", "NoSuchUpload", "InvalidPart",
		"EntityTooLarge", "QuotaExceeded":
		return true
	}
	return f.permanent || f.kind == errNoObject || f.kind == ErrNoBucket || f.kind == ErrDenied || f.kind == ErrArchived
}

// IsFull reports whether a write has failed because a file system or a bucket has no space or quota left.
func IsFull(err error) bool {
	if f, ok := errors.AsType[*failure](err); ok {
		return slices.Contains([]string{"QuotaExceeded", "XMinioStorageFull", "XMinioAdminBucketQuotaExceeded"}, f.code)
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

type noObject struct{}

func (noObject) Error() string        { return "the object does not exist" }
func (noObject) Is(target error) bool { return target == fs.ErrNotExist }

var errNoObject error = noObject{}

const endpointHint = "check the network, AWS_ENDPOINT_URL and HTTPS_PROXY"

func unreachable(attempts int, text string) *failure {
	return &failure{kind: ErrUnreachable, text: text, hint: endpointHint, attempts: attempts}
}

// networkFailure classifies an error of the HTTP transport.
func networkFailure(host string, err error) *failure {
	attempts := maxAttempts
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		attempts = 1 // TCP and the resolver have already retried
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return unreachable(attempts, "cannot resolve the host name "+dns.Name)
	}
	if verification, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		reason := verification.Err.Error()
		if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
			reason = "it has expired or is not yet valid" // the original text has the current time
		}
		return &failure{kind: ErrUnreachable, text: "cannot verify the TLS certificate of " + host + ": " + oneLine(reason),
			hint: "check AWS_ENDPOINT_URL; for a private CA, set AWS_CA_BUNDLE to its certificate"}
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return &failure{kind: ErrUnreachable, text: host + " does not use TLS", hint: "check the scheme and the port of AWS_ENDPOINT_URL"}
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && (op.Op == "dial" || op.Op == "proxyconnect") {
		if op.Op == "proxyconnect" {
			host = "the HTTP proxy"
		}
		reason := oneLine(op.Err.Error())
		if call, ok := errors.AsType[*os.SyscallError](err); ok {
			reason = call.Err.Error()
		}
		return unreachable(attempts, "cannot connect to "+host+": "+reason)
	}
	if attempts == 1 {
		return unreachable(1, "the connection to "+host+" timed out")
	}
	return unreachable(attempts, "the connection to "+host+" ended without a complete response")
}

// classify explains an error of minio-go. The action is the IAM action that the request needs.
func (b *bucket) classify(err error, action string) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	response, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return unreachable(maxAttempts, b.client.EndpointURL().Host+" sent a response that is not valid S3")
	}
	f := b.classifyResponse(response, action)
	if errorCode.MatchString(response.Code) || response.StatusCode == http.StatusTooManyRequests {
		b.retries.reached.Store(true)
	}
	f.code = response.Code
	return f
}

func (b *bucket) classifyResponse(r minio.ErrorResponse, action string) *failure {
	status := describeStatus(r.StatusCode, r.Code)
	switch r.Code {
	case "NoSuchKey":
		return &failure{kind: errNoObject, hint: "check the URL"}
	case "NoSuchBucket":
		return &failure{kind: ErrNoBucket, hint: "create the bucket " + b.name + ", or check its name and AWS_ENDPOINT_URL"}
	case "InvalidAccessKeyId", "XAdminUserNotFound":
		return credentialsFailure("check the access key, and that AWS_ENDPOINT_URL names the service that issued it",
			"the server does not know the access key of %s", b.provider.source)
	case "SignatureDoesNotMatch":
		return credentialsFailure("check the secret access key", "the server rejected the signature made with the key of %s", b.provider.source)
	case "ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidTokenId":
		f := credentialsFailure("renew the temporary credentials", "the session token of %s is expired or invalid", b.provider.source)
		f.attempts = 2 // the second attempt fetches new credentials
		return f
	case "RequestTimeTooSkewed":
		return credentialsFailure("synchronize the clock of this machine, for example with NTP", "the local clock differs too much from the server's")
	case "AuthorizationHeaderMalformed", "InvalidRegion", "PermanentRedirect", "IllegalLocationConstraintException":
		if r.Region != "" && regionName.MatchString(r.Region) {
			// Without a configured region, the client uses the region of the response for the second attempt.
			return &failure{text: "the bucket is in region " + oneLine(r.Region), hint: "set AWS_REGION=" + shellword.Quote(oneLine(r.Region)), attempts: 2}
		}
		return &failure{text: "the server responded with " + status, hint: "check AWS_REGION, AWS_ENDPOINT_URL and the access key"}
	case "InvalidObjectState":
		return &failure{kind: ErrArchived, hint: "retrieve it from the archive first, for example with `aws s3api restore-object`"}
	case "PreconditionFailed":
		return replaced()
	}
	switch {
	case r.Code == "AccessDenied" || r.Code == "AllAccessDisabled":
		return &failure{kind: ErrDenied, hint: b.deniedHint(oneLine(r.Message), action)}
	case r.StatusCode == http.StatusUnauthorized:
		return credentialsFailure("check the access key of "+b.provider.source, "the server responded with %s", status)
	case isTemporary(r.StatusCode, r.Code):
		f := unreachable(maxAttempts, b.client.EndpointURL().Host+" responded with "+status)
		f.hint = "check the state of the S3 service, and try again"
		return f
	case errorCode.MatchString(r.Code) && r.Message != "":
		return &failure{text: "the request failed with " + status, hint: "the reason given is: " + oneLine(r.Message)}
	}
	return &failure{text: "the request failed with " + status, hint: "check AWS_REGION, and that AWS_ENDPOINT_URL is the address of an S3 API"}
}

// deniedHint says how to allow a denied request, after the server's explanation if it has given one.
func (b *bucket) deniedHint(reason, action string) string {
	resource := b.name
	if action != actionList {
		resource += "/" + b.prefix + "*"
	}
	hint := fmt.Sprintf("allow %s on arn:aws:s3:::%s for the credentials of %s", action, resource, b.provider.source)
	switch reason = strings.TrimSuffix(reason, "."); {
	case reason == "" || strings.EqualFold(reason, ErrDenied.Error()):
		return hint
	case strings.Contains(reason, "kms:"):
		hint = "allow kms:GenerateDataKey and kms:Decrypt on the KMS key for the credentials of " + b.provider.source
	case strings.Contains(reason, "explicit deny"):
		hint = "check the Deny statements of that policy; if one requires server-side encryption, write with --s3-sse"
	}
	return "the reason given is: " + reason + "; " + hint
}

func replaced() *failure {
	return &failure{text: "the object was replaced while it was being read", hint: "try again", permanent: true}
}

// isTemporary reports whether a request can succeed when it is repeated.
func isTemporary(status int, code string) bool {
	switch code {
	case "InternalError", "SlowDown", "ServiceUnavailable", "RequestTimeout", "IncompleteBody", "BadDigest", "OperationAborted",
		"Throttling", "KMS.ThrottlingException", "IDPCommunicationError", "InvalidIdentityToken":
		return true
	}
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= 500 && status != http.StatusNotImplemented
}

var errorCode = regexp.MustCompile(`^[A-Za-z][\w.]{0,63}$`)

func describeStatus(status int, code string) string {
	if errorCode.MatchString(code) {
		return code
	}
	return fmt.Sprintf("HTTP status %d", cmp.Or(status, http.StatusOK))
}

// oneLine makes text from a server safe to print.
func oneLine(text string) string {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return fmt.Sprintf("%.600s", strings.Join(words, " "))
}
