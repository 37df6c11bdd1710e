package objstore

import (
	"errors"
	"strings"
	"testing"
)

func TestIsURL(t *testing.T) {
	for _, location := range []string{"s3://b/p", "S3://b", "s3:/b", "s3:b", "s3//b", `s3:\\b`, " s3://b", "gs://b", "https://host/b"} {
		if !IsURL(location) {
			t.Errorf("%q is taken for a path", location)
		}
	}
	for _, location := range []string{"", "-", "backup", "s3", "s3/b", "./s3://b", "/a/b:/c", `C:\x`, "C:/x", "backup-12:00.db"} {
		if IsURL(location) {
			t.Errorf("%q is taken for a URL", location)
		}
	}
}

func TestBucketURLs(t *testing.T) {
	env := mockEnv(t, nil).withKey()
	for url, want := range map[string]string{
		"s3://bucket": "s3://bucket", "s3://bucket/": "s3://bucket", "s3://bucket/a/b/": "s3://bucket/a/b",
		"s3://bucket/a%20b?c#d+e@f": "s3://bucket/a%20b?c#d+e@f",
	} {
		s, err := OpenBucket(url, Options{Getenv: env.get})
		must(t, err)
		if s.Path("") != want || s.Path("x/y") != want+"/x/y" {
			t.Errorf("%s: the paths are %s and %s", url, s.Path(""), s.Path("x/y"))
		}
	}
	for url, want := range map[string]string{
		"S3://bucket": "must start with s3://", "s3:/bucket": "must start with s3://", "bucket": "must start with s3://",
		"gs://bucket": "gs:// is not supported", "https://host/b?signature=" + testSecret: "https:// is not supported",
		"s3://": "missing", "s3:///p": "missing", "s3://a b": "not a bucket name", "s3://host:9000/bucket": "AWS_ENDPOINT_URL",
		"s3://key:" + testSecret + "@bucket": "credentials", "s3://key:" + testSecret + "/x@bucket": "credentials",
		"s3://bucket//": `"//"`, "s3://bucket/a//b": `"//"`, "s3://bucket/a/../b": `".."`, "s3://bucket/a\r": "control character",
	} {
		_, err := OpenBucket(url, Options{Getenv: env.get})
		if !errors.Is(err, ErrBadURL) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), testSecret) {
			t.Errorf("%q: got %v, want ErrBadURL with %q", url, err, want)
		}
	}
}
