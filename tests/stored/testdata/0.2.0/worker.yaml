# Dask configuration of a worker. Keep it secret: it contains a private key.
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
      worker:
        cert: |
          -----BEGIN CERTIFICATE-----
          MIICDzCCAbagAwIBAgIQcJStTef01N3v+zDOuuwOIjAKBggqhkjOPQQDAjAoMQ0w
          CwYDVQQKDARkYXNrMRcwFQYDVQQDDA5kYXNrIENBIDdmMTUxNjAgFw0yNzAxMDUw
          NjM0MzJaGA8yMTI2MTIxMjA2MzkzMlowMTENMAsGA1UECgwEZGFzazEPMA0GA1UE
          CwwGd29ya2VyMQ8wDQYDVQQDDAZ3b3JrZXIwWTATBgcqhkjOPQIBBggqhkjOPQMB
          BwNCAAQbUMZl7fOt/Q1VFmnSmh1taSPbPY5163J3FWOGBI4yC4ItJAsP5J3ah9lG
          MeU6tdZ/lphVRFz+HOYX1+3IEYhLo4G2MIGzMAwGA1UdEwEB/wQCMAAwDgYDVR0P
          AQH/BAQDAgeAMB0GA1UdDgQWBBSGMw97Awk82gSDTp66cAlHQfXaZTAfBgNVHSME
          GDAWgBQgkeJbRO5ZxYvvoNgcaYMzHD23SDAdBgNVHSUEFjAUBggrBgEFBQcDAQYI
          KwYBBQUHAwIwNAYDVR0RBC0wK4IGd29ya2Vygglsb2NhbGhvc3SHBH8AAAGHEAAA
          AAAAAAAAAAAAAAAAAAEwCgYIKoZIzj0EAwIDRwAwRAIgd9Q6pffROdHuDViR0I/0
          ypQip2kNwWMEDNwTHL8E0JgCID5FjkN4jU8TNbTENXNdKkBIaxljKPi83+yU4yLR
          ZCZT
          -----END CERTIFICATE-----
        key: |
          -----BEGIN PRIVATE KEY-----
          MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg/HLhIDCNp9dZkH25
          QC02O27QIFS5GSsQoMfRku/kWduhRANCAAQbUMZl7fOt/Q1VFmnSmh1taSPbPY51
          63J3FWOGBI4yC4ItJAsP5J3ah9lGMeU6tdZ/lphVRFz+HOYX1+3IEYhL
          -----END PRIVATE KEY-----
      authorization: # who may do what; Python's Dask ignores it
        rules:
          - { ou: scheduler, role: scheduler }
          - { ou: worker, role: worker }
          - { ou: client, role: client, access: administer } # or submit, or observe
