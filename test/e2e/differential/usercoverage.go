package differential

// wantedOfUsers are the kinds that a full run of TestUsers has to have met.
var wantedOfUsers = wantedKindsOfUsers()

func wantedKindsOfUsers() []string {
	const denied = "PermissionDenied: etcdserver: permission denied"
	kinds := []string{
		"auth_on", "auth_off", "auth_status", "token", "user_list", "role_list", "txn nested 1", "txn nested 2", "watch",
		"ttl: attached", "keepalive: alive", "leases: some", "compact", "hash",
		"revoke", "keepalive", "user_add", "user_delete", "user_grant", "user_password", "user_revoke", "role_add", "role_delete", "role_revoke",
		"login: error InvalidArgument: etcdserver: authentication failed, invalid user ID or password",
		"login: error FailedPrecondition: etcdserver: authentication is not enabled",
		"user_add: error FailedPrecondition: etcdserver: user name already exists",
		"user_get: error FailedPrecondition: etcdserver: user name not found",
		"user_grant: error FailedPrecondition: etcdserver: user name not found",
		"user_revoke: error FailedPrecondition: etcdserver: role is not granted to the user",
		"role_add: error FailedPrecondition: etcdserver: role name already exists",
		"role_get: error FailedPrecondition: etcdserver: role name not found",
		"role_grant: error FailedPrecondition: etcdserver: role name not found",
		"role_grant: error InvalidArgument: etcdserver: invalid auth management",
		"role_revoke: error FailedPrecondition: etcdserver: permission is not granted to the role",
	}
	for _, verb := range []string{"range", "stream", "put", "del", "txn", "role_grant"} {
		kinds = append(kinds, verb, verb+": error "+denied, verb+": error "+nameMissing, verb+": error "+tokenWrong)
	}
	for _, verb := range []string{"ttl", "leases"} {
		kinds = append(kinds, verb+": error "+denied, verb+": error "+nameMissing)
	}
	return kinds
}
