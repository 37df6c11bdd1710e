// Package auth is a store of users and roles: who there is, what each may read and write, and whether that counts, which it does while
// auth is on. It is a part of the replicated state (package apply), which carries out the requests in the order of the log.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Invariants:
//
//   - A [State] never changes, and may be read from any goroutine. A request leads to a new one, which shares nearly everything
//     with the old one.
//   - What a request leads to, and what a user may do, depends on the State alone. No clock, no configuration, no bcrypt.
//   - The rows of all changes together, and a [Summary], are the State: [Load] makes the same one of them.
//
// Requests, errors and records are etcd's. Passwords come hashed: a request's Password is never read, only its HashedPassword.
//
// # Revisions
//
// The auth revision rises with each change, also when auth is switched off, but not when it is switched on, as in etcd. A user's
// credentials revision is the auth revision at which the user was made or last got a new password. Whoever proved at auth revision R
// to be a user still is that user if neither the credentials nor the last switching off are newer than R.
//
// # Ranges
//
// Permissions and requests name keys in the same way: a key alone, or all keys from one on that are below an end. The end "\x00"
// means that there is none. Permissions for ranges that touch or overlap are as good as one for all of them, also if they come from
// several roles. A requested range that ends before it begins is judged as its first key.
//
// # Format
//
//	bucket     key           content
//	auth       authEnabled   1 byte, 1 while auth is on; missing before it was ever on
//	auth       authRevision  8 bytes, big endian; missing before the first change
//	authUsers  user name     authpb.User, then two fields of ours
//	authRoles  role name     authpb.Role, then the second of them
//
// Our fields are unknown to etcd. Snapshots for clients do not have them ([Export]), and those of etcd get them ([Import]):
//
//	field  type     content
//	14     varint   the credentials revision
//	15     fixed32  CRC32C of the key and of all bytes before this field
//
// A user's roles are in order, and so are a role's permissions. The rows cannot tell whether one of them is missing, so [Summary] has
// their numbers. Package apply stores it in `meta/authState`. An old version of a row goes unnoticed, as in the bucket lease.
package auth
