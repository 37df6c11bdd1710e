# The only endpoint is rebuilding its data, and gives its verdict to a certificate user.
members: 3
security: certificates
repair: true
one: 1
