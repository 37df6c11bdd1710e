package objstore

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// Options configure [OpenBucket].
type Options struct {
	// Getenv supplies the AWS_* and proxy environment variables, and HOME. If it is nil, no variable is set.
	Getenv func(string) string
	// InstanceRole permits requests to the metadata service of the machine or container when no other credentials are configured.
	InstanceRole bool
	// Encryption, if not nil, requests server-side encryption of new objects.
	Encryption encrypt.ServerSide
	// Patient extends the long retries of multipart uploads to all requests. It is for callers that lose their work when one fails.
	Patient bool
	// Retrying, if not nil, is called when long retries begin, at most once per [RetryTimeout].
	Retrying func(error)
	// Ignored, if not nil, is called with each AWS setting that asks for an endpoint which the bucket does not select.
	Ignored func(setting string)
}

type bucket struct {
	name, prefix string // the prefix has no trailing slash
	client       *minio.Core
	transport    *transport
	credentials  *credentials.Credentials
	provider     *provider
	options      Options
	retries      retryPolicy
	minPartSize  int
}

// OpenBucket returns the store at s3://bucket[/prefix]. The name "" is the object whose key is the prefix itself. OpenBucket makes no
// network request. Its error matches [ErrBadURL], or is an [*Error] for missing credentials or invalid configuration.
func OpenBucket(url string, o Options) (Store, error) {
	name, prefix, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	if o.Getenv == nil {
		o.Getenv = func(string) string { return "" }
	}
	b := &bucket{name: name, prefix: prefix, options: o, minPartSize: minPartSize}
	b.retries.firstPause, b.retries.timeout = firstPause, RetryTimeout
	if err := b.configure(o.Getenv, o.InstanceRole); err != nil {
		return nil, newError("open", b.Path(""), err)
	}
	return b, nil
}

func (b *bucket) configure(env environment, instanceRole bool) error {
	profile, err := loadProfile(env, cmp.Or(env.get("AWS_PROFILE", "AWS_DEFAULT_PROFILE"), "default"))
	if err != nil {
		return err
	}
	region, err := chooseRegion(env, profile)
	if err != nil {
		return err
	}
	endpoint, err := chooseEndpoint(env, profile, "s3", region)
	if err != nil {
		return err
	}
	for _, name := range []string{"use_fips_endpoint", "use_dualstack_endpoint"} {
		variable, value := env.lookup("AWS_" + strings.ToUpper(name))
		if strings.EqualFold(cmp.Or(value, profile.settings[name]), "true") && *endpoint == *awsEndpoint("s3", region) && b.options.Ignored != nil {
			b.options.Ignored(cmp.Or(variable, name))
		}
	}
	addressing, err := chooseAddressing(env, profile, endpoint)
	if err != nil {
		return err
	}
	b.retries.limit, _ = strconv.Atoi(env.get("AWS_MAX_ATTEMPTS"))
	roots, err := chooseRoots(env, profile, x509.SystemCertPool)
	if err != nil {
		return err
	}
	b.transport = newTransport(roots, chooseProxy(env))
	if b.provider, err = chooseProvider(env, profile, region, instanceRole, b.transport); err != nil {
		return err
	}
	b.credentials = credentials.New(b.provider)
	b.client, err = minio.NewCore(endpoint.Host, &minio.Options{
		Creds: b.credentials, Secure: endpoint.Scheme == "https", Transport: b.transport, Region: region, MaxRetries: 1, BucketLookup: addressing,
	})
	if err != nil {
		return &failure{text: "invalid S3 endpoint: " + err.Error(), hint: "check AWS_ENDPOINT_URL and AWS_REGION"}
	}
	// As in the AWS CLI, dual-stack endpoints are used only on request: VPC interface endpoints do not serve their names by default.
	b.client.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack."))
	return nil
}

func (b *bucket) key(name string) string {
	if b.prefix == "" || name == "" {
		return b.prefix + name
	}
	return b.prefix + "/" + name
}

func (b *bucket) Path(name string) string {
	return strings.TrimSuffix("s3://"+b.name+"/"+b.key(name), "/")
}

func (b *bucket) List(ctx context.Context, dir string) ([]Entry, error) {
	prefix := strings.TrimSuffix(b.key(dir), "/")
	if prefix != "" {
		prefix += "/"
	}
	found := map[string]Entry{}
	last := "" // a retry continues after the last complete page
	o := b.operation("list", dir, actionList)
	err := o.run(ctx, func() error {
		for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, StartAfter: last, FetchOwner: new(false)}) {
			if object.Err != nil {
				return object.Err
			}
			if object.Key > last {
				last = object.Key
				o.progressed()
			}
			// An empty name is the marker object that some tools create for a directory.
			if name, isDir := strings.CutSuffix(strings.TrimPrefix(object.Key, prefix), "/"); name != "" {
				found[object.Key] = Entry{Name: name, Size: object.Size, IsDir: isDir}
			}
		}
		return ctx.Err() // the iterator ends silently when ctx does
	})
	if err != nil {
		return nil, err
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Entry) int { return cmp.Compare(a.Name, b.Name) }), nil
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	err := b.operation("delete", name, actionDelete).run(ctx, func() error {
		return b.client.RemoveObject(ctx, b.name, b.key(name), minio.RemoveObjectOptions{})
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
