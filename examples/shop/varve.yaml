streams:
  - name: orders
  - name: outbox
queues:
  - name: unpaid
  - name: jobs
groups:
  - stream: orders
    name: billing
    start: first
    max_in_flight_per_key: 4
    # Short, so that you can watch an order die. In production, retry for hours.
    max_attempts: 2
    backoff: { base: 100ms }
    dead_letter_queue: unpaid
schedules:
  - name: nightly
    queue: jobs
    cron: "30 2 * * *"
    message: { json: { job: report } }
