# Each status request needed a new TLS connection within 500 ms.
# Commit f55bf04e (0.3.0) fails with "did not pass".
members: 3
drill: observe
fault: sigkill
staging: right
aftermath: recovery
election-timeout: 2s
tls-and-passwords: true
round-trip: 200ms
