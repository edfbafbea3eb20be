queues:
  - name: webhooks
    max_in_flight_per_key: 4
    rate_per_key: { messages: 20, per: 1s }
    # Waits of 5 s, 30 s, 3 min, 18 min, 1.8 h, 10 h and 10 h.
    max_attempts: 8
    backoff: { base: 5s, factor: 6, cap: 10h }
    # A pause uses no attempt, so only this ends an event whose endpoint always answers 429.
    message_ttl: 72h
    dead_letter_queue: failed-webhooks
  - name: failed-webhooks
