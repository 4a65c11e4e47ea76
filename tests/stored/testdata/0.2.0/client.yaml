# Dask configuration of a client. Keep it secret: it contains a private key.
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
      client:
        cert: |
          -----BEGIN CERTIFICATE-----
          MIIB1zCCAX6gAwIBAgIQYamBDDDcSd+qte8xtWcJ6TAKBggqhkjOPQQDAjAoMQ0w
          CwYDVQQKDARkYXNrMRcwFQYDVQQDDA5kYXNrIENBIDdmMTUxNjAgFw0yNzAxMDUw
          NjM0MzJaGA8yMTI2MTIxMjA2MzkzMlowMTENMAsGA1UECgwEZGFzazEPMA0GA1UE
          CwwGY2xpZW50MQ8wDQYDVQQDDAZjbGllbnQwWTATBgcqhkjOPQIBBggqhkjOPQMB
          BwNCAAR/nmVxWHgPECQEMNNO5H00C07oYNB5KtIssL+dbuH38+CJv8bwrZ6UxUdQ
          stLpSQmKoYwSsOhv0oswngefLcsKo38wfTAMBgNVHRMBAf8EAjAAMA4GA1UdDwEB
          /wQEAwIHgDAdBgNVHQ4EFgQUeHt81lUlUAQ84et+kK40sjSBcR4wHwYDVR0jBBgw
          FoAUIJHiW0TuWcWL76DYHGmDMxw9t0gwHQYDVR0lBBYwFAYIKwYBBQUHAwEGCCsG
          AQUFBwMCMAoGCCqGSM49BAMCA0cAMEQCIAPzcLr1zg63OR8PA+by4eBHZXByoCxx
          lauFT/hM5D57AiA2aErsuL+cDGhj3vSWrEgln9BFf5sCh0ayePzHtmQDlw==
          -----END CERTIFICATE-----
        key: |
          -----BEGIN PRIVATE KEY-----
          MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgloBf0406NHkIG3qv
          xOVF5I2wYVSzOld1t4NGS3KtTyahRANCAAR/nmVxWHgPECQEMNNO5H00C07oYNB5
          KtIssL+dbuH38+CJv8bwrZ6UxUdQstLpSQmKoYwSsOhv0oswngefLcsK
          -----END PRIVATE KEY-----
      authorization: # who may do what; Python's Dask ignores it
        rules:
          - { ou: scheduler, role: scheduler }
          - { ou: worker, role: worker }
          - { ou: client, role: client, access: administer } # or submit, or observe
