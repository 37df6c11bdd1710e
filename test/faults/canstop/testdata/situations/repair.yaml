# The only endpoint is rebuilding its data.
fails-on: 7115c3f4
fails-with: does not say that the member is rebuilding
members: 3
repair: true
one: 1
