package objstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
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
	searched []string // the files, for messages
}

// loadProfile merges the selected profile from both files. The credentials file takes precedence.
func loadProfile(env environment) (profile, error) {
	p := profile{name: cmp.Or(env.get("AWS_PROFILE"), "default"), settings: map[string]string{}}
	config, err := p.readFile(env, "AWS_CONFIG_FILE", "config")
	if err != nil {
		return p, err
	}
	credentials, err := p.readFile(env, "AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return p, err
	}
	found := p.name == "default"
	for _, section := range []map[string]string{config[p.name], config["profile "+p.name], credentials[p.name]} {
		found = found || section != nil
		maps.Copy(p.settings, section)
	}
	if !found {
		return p, credentialsFailure("set AWS_PROFILE to an existing profile, or unset it", "profile %q does not exist%s", p.name, p.where())
	}
	maps.Copy(p.settings, config["services "+p.settings["services"]])
	return p, nil
}

// readFile reads the file that variable names, or else the file in ~/.aws. A missing file is empty. So is an unreadable file in ~/.aws,
// because a service often has no access to its home directory.
func (p *profile) readFile(env environment, variable, base string) (map[string]map[string]string, error) {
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
	return parseINI(string(text)), nil
}

func (p profile) where() string {
	if len(p.searched) == 0 {
		return ""
	}
	return " in " + strings.Join(p.searched, " or ")
}

var iniComment = regexp.MustCompile(`(^|\s)[#;].*`)

// parseINI returns the settings of each section. Settings that are indented below "parent =" are named "parent.key".
func parseINI(text string) map[string]map[string]string {
	sections := map[string]map[string]string{}
	var section map[string]string
	parent, parentIndent := "", 0
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line = strings.TrimSpace(iniComment.ReplaceAllString(line, ""))
		if name, ok := strings.CutPrefix(line, "["); ok {
			name = strings.Join(strings.Fields(strings.TrimSuffix(name, "]")), " ")
			if sections[name] == nil {
				sections[name] = map[string]string{}
			}
			section, parent = sections[name], ""
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		key, value = strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value)
		switch {
		case !ok || section == nil:
		case parent != "" && indent > parentIndent:
			section[parent+"."+key] = value
		case value == "":
			parent, parentIndent = key, indent
		default:
			section[key], parent = value, ""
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

// chooseEndpoint returns the address of the S3 server.
func chooseEndpoint(env environment, p profile, region string) (*url.URL, error) {
	source, value := env.lookup("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
	if value == "" {
		source, value = fmt.Sprintf("endpoint_url of profile %q", p.name), cmp.Or(p.settings["s3.endpoint_url"], p.settings["endpoint_url"])
	}
	if value == "" {
		return awsEndpoint("s3", region), nil
	}
	endpoint, err := parseEndpoint(source, value)
	if err == nil && (strings.Trim(endpoint.Path, "/") != "" || endpoint.RawQuery != "") {
		return nil, &failure{text: source + " must not have a path or a query", hint: "give only the server there, and the bucket in the s3:// URL"}
	}
	return endpoint, err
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
