# Each status request needed a new TLS connection within 500 ms.
fails-on: f55bf04e
fails-with: did not pass
members: 3
drill: observe
fault: sigkill
staging: right
aftermath: recovery
election-timeout: 2s
tls-and-passwords: true
round-trip: 200ms
