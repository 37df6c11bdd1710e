package settings

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// value reads and writes one field of a configuration as text.
type value interface {
	Set(text string) error
	String() string
}

type textValue struct{ p *string }

func (v textValue) Set(s string) error { *v.p = s; return nil }
func (v textValue) String() string     { return *v.p }

type switchValue struct{ p *bool }

func (v switchValue) Set(s string) error {
	b, err := values.Switch(s)
	if err == nil {
		*v.p = b
	}
	return err
}
func (v switchValue) String() string { return strconv.FormatBool(*v.p) }

// metricsValue takes etcd's words for how much /metrics has.
type metricsValue struct{ extensive *bool }

func (v metricsValue) Set(s string) error {
	if s != MetricsBasic && s != MetricsExtensive {
		return fmt.Errorf("expected %s or %s", MetricsBasic, MetricsExtensive)
	}
	*v.extensive = s == MetricsExtensive
	return nil
}

func (v metricsValue) String() string {
	if *v.extensive {
		return MetricsExtensive
	}
	return MetricsBasic
}

// Values of the setting "metrics".
const (
	MetricsBasic     = "basic"
	MetricsExtensive = "extensive"
)

// durationValue takes "20s". Bare integers have a meaning in configuration files only; see file.go.
type durationValue struct{ p *time.Duration }

func (v durationValue) Set(s string) error {
	d, err := time.ParseDuration(s)
	if err != nil {
		return fmt.Errorf("expected a duration with a unit, such as 500ms, 20s or 2h")
	}
	*v.p = d
	return nil
}
func (v durationValue) String() string { return v.p.String() }

// millisValue takes "100ms" and, as etcd, a bare number of milliseconds.
type millisValue struct{ p *time.Duration }

func (v millisValue) Set(s string) error {
	if text, whole := wholeNumber(s); whole {
		n, err := strconv.ParseInt(text, 0, 64)
		if limit := int64(time.Hour / time.Millisecond); err != nil || n > limit || n < -limit {
			return fmt.Errorf("a number without a unit is read as milliseconds, which makes this more than an hour: " +
				"add a unit, as in 100ms")
		}
		*v.p = time.Duration(n) * time.Millisecond
		return nil
	}
	d, err := time.ParseDuration(s)
	if err != nil {
		return fmt.Errorf("expected milliseconds, such as 100, or a duration, such as 100ms or 1s")
	}
	*v.p = d
	return nil
}
func (v millisValue) String() string { return v.p.String() }

// listValue takes words separated by commas; repeats are dropped.
type listValue struct{ p *[]string }

func (v listValue) Set(s string) error { *v.p = values.List(s); return nil }
func (v listValue) String() string     { return strings.Join(*v.p, ",") }
