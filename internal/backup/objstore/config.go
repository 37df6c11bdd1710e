package objstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/quorumkv/quorumkv/internal/wire/utf16text"
)

// environment looks up environment variables.
type environment func(string) string

// get returns the first of the variables that is set, without surrounding whitespace.
func (e environment) get(names ...string) string {
	_, value := e.lookup(names...)
	return value
}

func (e environment) lookup(names ...string) (name, value string) {
	for _, name := range names {
		if value := strings.TrimSpace(e(name)); value != "" {
			return name, value
		}
	}
	return "", ""
}

// profile is one profile of the AWS config and credentials files.
type profile struct {
	name     string
	settings map[string]string
	searched []string                       // the files, for messages
	external credentials.FileAWSCredentials // the file and the section with SSO settings or a credential_process, if any
}

// loadProfile merges a profile from both files. The credentials file takes precedence.
func loadProfile(env environment, name string) (profile, error) {
	p := profile{name: name, settings: map[string]string{}}
	config, err := p.readFile(env, "AWS_CONFIG_FILE", "config")
	if err != nil {
		return p, err
	}
	keys, err := p.readFile(env, "AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return p, err
	}
	found, header := name == "default", unquoter.Replace(name)
	for _, s := range []section{config[header], config["profile "+header], keys[header]} {
		found = found || s.settings != nil
		maps.Copy(p.settings, s.settings)
		if s.settings["sso_session"]+s.settings["sso_start_url"]+s.settings["credential_process"] != "" {
			p.external.Filename, p.external.Profile = s.file, s.header
		}
	}
	if !found {
		return p, credentialsFailure("check AWS_PROFILE, AWS_DEFAULT_PROFILE and source_profile", "profile %q does not exist%s", name, p.where())
	}
	maps.Copy(p.settings, config["services "+p.settings["services"]].settings)
	return p, nil
}

// readFile reads the file that variable names, or else the file in ~/.aws. A missing file is empty. So is an unreadable file in ~/.aws,
// because a service often has no access to its home directory.
func (p *profile) readFile(env environment, variable, base string) (map[string]section, error) {
	path := env.get(variable)
	explicit := path != ""
	if !explicit {
		home := env.get("HOME", "USERPROFILE")
		if home == "" {
			return nil, nil
		}
		path = filepath.Join(home, ".aws", base)
	}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		if explicit {
			return nil, credentialsFailure("check "+variable+" and the permissions of the file", "%v", err)
		}
		path += " (unreadable)"
	}
	p.searched = append(p.searched, path)
	if order := utf16text.ByteOrder(text); order != nil {
		text = utf16text.Decode(text, order)
	}
	return parseINI(path, string(text)), nil
}

func (p profile) where() string {
	if len(p.searched) == 0 {
		return ""
	}
	return " in " + strings.Join(p.searched, " or ")
}

type section struct {
	file, header string
	settings     map[string]string
}

var (
	iniComment = regexp.MustCompile(`(^|\s)[#;].*`)
	iniSetting = regexp.MustCompile(`^(.*?)\s*[=:]\s*(?:"([^"]*)"|'([^']*)'|(.*))$`)
	iniCleaner = strings.NewReplacer("\ufeff", "", "\r", "\n")
	unquoter   = strings.NewReplacer(`"`, "", `'`, "")
)

// parseINI returns the sections by name. Settings that are indented below "parent =" are named "parent.key".
func parseINI(file, text string) map[string]section {
	sections := map[string]section{}
	var settings map[string]string
	parent, parentIndent := "", 0
	for line := range strings.Lines(iniCleaner.Replace(text)) {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line = strings.TrimSpace(iniComment.ReplaceAllString(line, ""))
		if header, ok := strings.CutPrefix(strings.TrimSuffix(line, "]"), "["); ok {
			name := strings.Join(strings.Fields(unquoter.Replace(header)), " ")
			if sections[name].settings == nil {
				sections[name] = section{file, header, map[string]string{}}
			}
			settings, parent = sections[name].settings, ""
		} else if match := iniSetting.FindStringSubmatch(line); match != nil && settings != nil {
			switch key, value := strings.ToLower(match[1]), strings.Join(match[2:], ""); {
			case parent != "" && indent > parentIndent:
				settings[parent+"."+key] = value
			case value == "":
				parent, parentIndent = key, indent
			default:
				settings[key], parent = value, ""
			}
		}
	}
	return sections
}

var regionName = regexp.MustCompile(`^[\w.-]*$`)

// chooseRegion returns "" if no region is configured. The client then asks the server for the region of the bucket.
func chooseRegion(env environment, p profile) (string, error) {
	region := cmp.Or(env.get("AWS_REGION", "AWS_DEFAULT_REGION"), p.settings["region"])
	if !regionName.MatchString(region) {
		return "", &failure{text: fmt.Sprintf("invalid region %q", region), hint: "set AWS_REGION to a name such as eu-west-1"}
	}
	return region, nil
}

// chooseEndpoint returns the address of the service "s3" or "sts".
func chooseEndpoint(env environment, p profile, service, region string) (*url.URL, error) {
	source, value := env.lookup("AWS_ENDPOINT_URL_"+strings.ToUpper(service), "AWS_ENDPOINT_URL")
	if value == "" {
		source, value = fmt.Sprintf("endpoint_url of profile %q", p.name), cmp.Or(p.settings[service+".endpoint_url"], p.settings["endpoint_url"])
	}
	endpoint, err := parseEndpoint(source, cmp.Or(value, awsEndpoint(service, region).String()))
	if err == nil && service == "s3" && (strings.Trim(endpoint.Path, "/") != "" || endpoint.RawQuery != "") {
		return nil, &failure{text: source + " must not have a path or a query", hint: "give only the server there, and the bucket in the s3:// URL"}
	}
	return endpoint, err
}

// chooseAddressing returns whether the name of the bucket is part of the host name or of the path.
func chooseAddressing(env environment, p profile, endpoint *url.URL) (minio.BucketLookupType, error) {
	switch style := cmp.Or(env.get("AWS_S3_ADDRESSING_STYLE"), p.settings["s3.addressing_style"], "auto"); {
	case style == "auto" || net.ParseIP(endpoint.Hostname()) != nil:
		return minio.BucketLookupAuto, nil
	case style == "path":
		return minio.BucketLookupPath, nil
	case style == "virtual":
		return minio.BucketLookupDNS, nil
	}
	return 0, &failure{text: "invalid addressing style", hint: "set AWS_S3_ADDRESSING_STYLE or addressing_style to auto, path or virtual"}
}

func awsEndpoint(service, region string) *url.URL {
	host := service + "." + region + ".amazonaws.com"
	if region == "" {
		host = service + ".amazonaws.com"
	} else if strings.HasPrefix(region, "cn-") {
		host += ".cn"
	}
	return &url.URL{Scheme: "https", Host: host}
}

// parseEndpoint parses an HTTP or HTTPS URL. The error names the source and not the value, which may contain a password.
func parseEndpoint(source, value string) (*url.URL, error) {
	endpoint, err := url.Parse(value)
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Hostname() == "" || endpoint.User != nil {
		return nil, &failure{text: source + " is not a valid endpoint URL", hint: "use the form https://host[:port] or http://host[:port]"}
	}
	return endpoint, nil
}
