# No write has met the frozen volumes when the health is checked.
fails-on: 7115c3f4
fails-with: which commits no write
members: 3
steps:
  - frozen-volume on all
one: 0
