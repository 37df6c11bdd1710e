//go:build !linux

package volume

import "errors"

func Ask(string) bool     { return false }
func Permit(string) error { return errors.ErrUnsupported }
func Volume(string) error { return errors.ErrUnsupported }
