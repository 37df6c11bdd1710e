package settings

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

type integer interface {
	~int64 | ~uint | ~uint32 | ~uint64
}

// numberValue takes what Go's literals allow: 4096, 0x1000, 1_572_864, 8e9.
type numberValue[T integer] struct{ p *T }

func (v numberValue[T]) Set(s string) error {
	text, whole := wholeNumber(s)
	if !whole {
		return fmt.Errorf("expected an integer")
	}
	var n T
	var ok bool
	if m, err := strconv.ParseInt(text, 0, 64); err == nil {
		n, ok = T(m), (m >= 0) == (T(m) >= 0) && int64(T(m)) == m
	} else if m, err := strconv.ParseUint(text, 0, 64); err == nil {
		n, ok = T(m), T(m) > 0 && uint64(T(m)) == m
	}
	if !ok {
		return fmt.Errorf("out of range")
	}
	*v.p = n
	return nil
}
func (v numberValue[T]) String() string { return fmt.Sprint(*v.p) }

// bytesValue takes a number of bytes, and the units that have one meaning only: 8GiB, 512Mi.
type bytesValue[T integer] struct{ p *T }

func (v bytesValue[T]) Set(s string) error {
	digits, unit := splitUnit(s)
	if unit == "" {
		return numberValue[T](v).Set(s)
	}
	size, known := unitSizes[strings.ToLower(unit[:1])]
	rest := strings.ToLower(unit[1:])
	n, err := strconv.ParseFloat(digits, 64)
	if !known || err != nil || (rest != "" && rest != "b" && rest != "i" && rest != "ib") {
		return fmt.Errorf("expected a number of bytes, such as 8589934592 or 8GiB")
	}
	binary := n * size.binary
	if !strings.HasPrefix(rest, "i") {
		return fmt.Errorf("ambiguous unit: %s can mean %.0f or %.0f bytes; write the number of bytes, or %s%siB",
			s, n*size.decimal, binary, digits, strings.ToUpper(unit[:1]))
	}
	return numberValue[T](v).Set(strconv.FormatFloat(binary, 'f', -1, 64))
}
func (v bytesValue[T]) String() string { return numberValue[T](v).String() }

var unitSizes = map[string]struct{ binary, decimal float64 }{
	"k": {1 << 10, 1e3}, "m": {1 << 20, 1e6}, "g": {1 << 30, 1e9}, "t": {1 << 40, 1e12},
}

// splitUnit parts 8GiB and 8 GiB. Hexadecimal numbers and exponents have no unit.
func splitUnit(s string) (digits, unit string) {
	end := strings.LastIndexAny(s, "0123456789.") + 1
	if _, whole := wholeNumber(s); whole || end == 0 {
		return s, ""
	}
	return s[:end], strings.TrimSpace(s[end:])
}

// wholeNumber returns a whole number in the form that strconv takes with base 0: 8e9 and 5.0 are whole numbers, too.
func wholeNumber(s string) (text string, ok bool) {
	if _, err := strconv.ParseInt(s, 0, 64); err == nil {
		return s, true
	}
	if _, err := strconv.ParseUint(s, 0, 64); err == nil {
		return s, true
	}
	const exact = 1 << 53 // up to here a float64 has every whole number
	f, err := strconv.ParseFloat(s, 64)
	if err != nil || f != math.Trunc(f) || math.Abs(f) > exact {
		return "", false
	}
	return strconv.FormatFloat(f, 'f', 0, 64), true
}

// octalReading tells whether a number begins with a 0 that makes it octal, as in etcd, and what it would be without.
func octalReading(s string) (octal, decimal int64, differ bool) {
	digits := strings.TrimLeft(s, "+-")
	if len(digits) < 2 || digits[0] != '0' || strings.Trim(digits, "0123456789") != "" {
		return 0, 0, false
	}
	octal, errOctal := strconv.ParseInt(s, 0, 64)
	decimal, errDecimal := strconv.ParseInt(s, 10, 64)
	return octal, decimal, errOctal == nil && errDecimal == nil && octal != decimal
}
