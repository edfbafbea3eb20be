streams:
  - name: accounts
groups:
  - stream: accounts
    name: balances
    start: first
    ordering: key
    on_failure: hold
    max_attempts: 20
