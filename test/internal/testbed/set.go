package testbed

import (
	"fmt"
	"strconv"
	"strings"
)

// A Set holds the numbers of members. Its text is "all" or a list such as "0,2".
type Set uint16

// All has every member, whatever the size of the cluster.
const All = ^Set(0)

// maxMembers leaves one bit by which All differs from every list.
const maxMembers = 15

// Only returns the set of the given members.
func Only(members ...int) (s Set) {
	for _, member := range members {
		s |= 1 << member
	}
	return s
}

// Has reports whether the set includes a member.
func (s Set) Has(member int) bool { return s&Only(member) != 0 }

// Among returns the set's members in a cluster of the given size, in ascending order.
func (s Set) Among(size int) (members []int) {
	for member := range size {
		if s.Has(member) {
			members = append(members, member)
		}
	}
	return members
}

// Fits reports whether a cluster of the given size has all the set's members.
func (s Set) Fits(size int) bool { return s == All || s>>size == 0 }

func (s Set) String() string {
	if s == All {
		return "all"
	}
	var numbers []string
	for _, member := range s.Among(maxMembers) {
		numbers = append(numbers, strconv.Itoa(member))
	}
	return strings.Join(numbers, ",")
}

// MarshalText implements [encoding.TextMarshaler].
func (s Set) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *Set) UnmarshalText(text []byte) error {
	if *s = 0; string(text) == "all" {
		*s = All
		return nil
	}
	for number := range strings.SplitSeq(string(text), ",") {
		member, err := strconv.Atoi(number)
		if err != nil || member < 0 || member >= maxMembers {
			return fmt.Errorf(`%q is neither "all" nor a list of members such as 0,2`, text)
		}
		*s |= Only(member)
	}
	return nil
}
