package auth

// Needs is what a request does, as far as it takes a permission.
type Needs struct {
	Read, Write []Range
	// Root is set if the request is for the role root only.
	Root bool
}

// rolesAtHand is how many roles a user may have before their ranges are merged. Up to that, a decision looks at each role.
const rolesAtHand = 8

// Allows decides whether a user may do something. While auth is off, everybody may do everything.
func (s *State) Allows(user string, n Needs) bool {
	if !s.Enabled {
		return true
	}
	u := s.User(user)
	if u != nil && u.HasRole(root) {
		return true
	}
	if n.Root {
		return false
	}
	var room [2][rolesAtHand][]span
	read, write := room[0][:0], room[1][:0]
	switch {
	case u == nil:
	case u.merged != nil:
		readable, writable := s.mergedRanges(u)
		read, write = append(read, readable), append(write, writable)
	default:
		for _, name := range u.Roles {
			if r := s.Role(name); r != nil {
				read, write = append(read, r.read), append(write, r.write)
			}
		}
	}
	return allCovered(n.Read, read) && allCovered(n.Write, write)
}

func allCovered(ranges []Range, sets [][]span) bool {
	for _, r := range ranges {
		if !covered(r, sets) {
			return false
		}
	}
	return true
}

// StillIs reports whether somebody who proved at an auth revision to be a user still is that user: neither the credentials nor the last
// switching off are newer.
func (s *State) StillIs(user string, revision uint64) bool {
	u := s.User(user)
	return u != nil && revision >= u.Credentials && revision >= s.Disabled
}
