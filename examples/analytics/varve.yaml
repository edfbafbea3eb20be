super_streams:
  - { name: events, partitions: 2, max_age: 7D }
groups:
  - { super_stream: events, name: sessions, ordering: key }
