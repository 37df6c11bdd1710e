package objstore

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// ErrBadURL matches the error of [OpenBucket] for a URL that is not of the form s3://bucket[/prefix].
var ErrBadURL = errors.New("invalid bucket URL")

var (
	// A scheme has at least two characters, which distinguishes it from a Windows drive letter.
	urlStart    = regexp.MustCompile(`(?i)^\s*([a-z][a-z0-9+.-]+:[/\\]|s3:|s3//)`)
	hostAndPort = regexp.MustCompile(`:[0-9]+$`)
)

// IsURL reports whether location is a URL of any scheme, or a mistyped one such as s3:/bucket, and so must not be used as a local path.
func IsURL(location string) bool { return urlStart.MatchString(location) }

// parseURL splits s3://bucket[/prefix]. The prefix is literal and has no trailing slash. Errors do not repeat the URL, which may
// contain a password or a signature.
func parseURL(url string) (bucket, prefix string, err error) {
	bad := func(format string, args ...any) (string, string, error) {
		return "", "", fmt.Errorf("%w: %s", ErrBadURL, fmt.Sprintf(format, args...))
	}
	rest, ok := strings.CutPrefix(url, "s3://")
	if !ok {
		scheme, _, _ := strings.Cut(strings.ToLower(urlStart.FindString(url)), ":")
		if scheme = strings.TrimSpace(scheme); scheme == "" || scheme == "s3" || scheme == "s3//" {
			return bad("it must start with s3://, as in s3://bucket/prefix")
		}
		return bad("%s:// is not supported; use s3://bucket/prefix, and set AWS_ENDPOINT_URL for an S3-compatible service", scheme)
	}
	bucket, prefix, _ = strings.Cut(rest, "/")
	switch {
	case bucket == "":
		return bad("the bucket name is missing; use s3://bucket/prefix")
	case strings.Contains(bucket, "@") || strings.Contains(bucket, ":") && strings.Contains(prefix, "@"):
		return bad("it must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case hostAndPort.MatchString(bucket):
		return bad("%q is a server address, not a bucket name; set AWS_ENDPOINT_URL to the server, and use s3://bucket/prefix", bucket)
	case s3utils.CheckValidBucketName(bucket) != nil:
		return bad("%q is not a bucket name, which has 3 to 63 letters, digits, dots and hyphens", bucket)
	case !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, unicode.IsControl):
		return bad("the prefix %q contains a control character or invalid UTF-8", prefix)
	case prefix == "":
		return bucket, "", nil
	}
	prefix = strings.TrimSuffix(prefix, "/")
	for segment := range strings.SplitSeq(prefix, "/") {
		if segment == "" || segment == "." || segment == ".." {
			return bad(`the prefix must not contain "//", or "." or ".." as a path segment`)
		}
	}
	return bucket, prefix, nil
}
