# No write has met the frozen volumes when the health is checked.
# Commit 7115c3f4 (0.4.0) fails with "which commits no write".
members: 3
steps:
  - frozen-volume on all
one: 0
