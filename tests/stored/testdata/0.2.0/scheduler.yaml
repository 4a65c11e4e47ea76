# Dask configuration of a scheduler. Keep it secret: it contains a private key.
scheduler-address: "tls://127.0.0.1:8786"
distributed:
  comm:
    require-encryption: true
    tls:
      ca-file: |
        -----BEGIN CERTIFICATE-----
        MIIBtjCCAVygAwIBAgIQfhGYieV1q+167smFB0ResTAKBggqhkjOPQQDAjAoMQ0w
        CwYDVQQKDARkYXNrMRcwFQYDVQQDDA5kYXNrIENBIDdmMTUxNjAgFw0yNzAxMDUw
        NjM0MzJaGA8zMDI2MDUwODA2MzkzMlowKDENMAsGA1UECgwEZGFzazEXMBUGA1UE
        AwwOZGFzayBDQSA3ZjE1MTYwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAARcgtGc
        9AFAMBqgZScWjsFU4wimII8cmBT/e4K7hoHruq03E42znNY75P4CImqqbkUN85fD
        RBEMzZjTr8gY3FL1o2YwZDASBgNVHRMBAf8ECDAGAQH/AgEAMA4GA1UdDwEB/wQE
        AwIBBjAdBgNVHQ4EFgQUIJHiW0TuWcWL76DYHGmDMxw9t0gwHwYDVR0jBBgwFoAU
        IJHiW0TuWcWL76DYHGmDMxw9t0gwCgYIKoZIzj0EAwIDSAAwRQIhAIRBhZw1ahJu
        6Z8LSNoPKqzyTmNqrhM+VK1FViWOncoRAiA0X9drVkddBq0ryUGoUyKejwtpr/gy
        wmIwhrZEk0kEaw==
        -----END CERTIFICATE-----
      scheduler:
        cert: |
          -----BEGIN CERTIFICATE-----
          MIICGDCCAb+gAwIBAgIQe7w+FpuDfTSQkmrIHm8PGDAKBggqhkjOPQQDAjAoMQ0w
          CwYDVQQKDARkYXNrMRcwFQYDVQQDDA5kYXNrIENBIDdmMTUxNjAgFw0yNzAxMDUw
          NjM0MzJaGA8yMTI2MTIxMjA2MzkzMlowNzENMAsGA1UECgwEZGFzazESMBAGA1UE
          CwwJc2NoZWR1bGVyMRIwEAYDVQQDDAlzY2hlZHVsZXIwWTATBgcqhkjOPQIBBggq
          hkjOPQMBBwNCAAS261ZoeDHhRSY0lihcPMNHBvSdd4fqcqgLycDtTlBtEZ8fAxq5
          RTMOillZmvm6/55TEqx98s4Kswx8Z7OPbPICo4G5MIG2MAwGA1UdEwEB/wQCMAAw
          DgYDVR0PAQH/BAQDAgeAMB0GA1UdDgQWBBTQYS6Hg+l2o3iiR7ZkVsDvANVRNjAf
          BgNVHSMEGDAWgBQgkeJbRO5ZxYvvoNgcaYMzHD23SDAdBgNVHSUEFjAUBggrBgEF
          BQcDAQYIKwYBBQUHAwIwNwYDVR0RBDAwLoIJc2NoZWR1bGVygglsb2NhbGhvc3SH
          BH8AAAGHEAAAAAAAAAAAAAAAAAAAAAEwCgYIKoZIzj0EAwIDRwAwRAIgO0SOaDcE
          AO8RhmXEOSqoefyDAYFU8Pm0uCNun3DnurUCIBU0Z5LTTXswFTq5yKWbqKVs3lnr
          RrQeNjo9kDkLHFaq
          -----END CERTIFICATE-----
        key: |
          -----BEGIN PRIVATE KEY-----
          MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgj6XeZNBcQ5pIJQs3
          cs4JmlzaiyxR8yoOx2SVIxfOOdKhRANCAAS261ZoeDHhRSY0lihcPMNHBvSdd4fq
          cqgLycDtTlBtEZ8fAxq5RTMOillZmvm6/55TEqx98s4Kswx8Z7OPbPIC
          -----END PRIVATE KEY-----
      authorization: # who may do what; Python's Dask ignores it
        rules:
          - { ou: scheduler, role: scheduler }
          - { ou: worker, role: worker }
          - { ou: client, role: client, access: administer } # or submit, or observe
