# Dask configuration of a client. Keep it secret: it contains a private key.
scheduler-address: "tls://127.0.0.1:8786"
distributed:
  comm:
    require-encryption: true
    tls:
      ca-file: |
        -----BEGIN CERTIFICATE-----
        MIIBtTCCAVygAwIBAgIQd9toXNIuxlZ9A53eEuWIvTAKBggqhkjOPQQDAjAoMQ0w
        CwYDVQQKDARkYXNrMRcwFQYDVQQDDA5kYXNrIENBIDRiNTg1MTAgFw0yNzAxMDgy
        MTM1MTNaGA8zMDI2MDUxMTIxNDAxM1owKDENMAsGA1UECgwEZGFzazEXMBUGA1UE
        AwwOZGFzayBDQSA0YjU4NTEwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAASuebSs
        /0I5Qd1Ptz72dWoBti6gtIy5/QhJj3eGCb8CgbbTY6WR3Q55n8YXFMjynMcVqr/v
        SxqCtHZI6dCkDzFBo2YwZDASBgNVHRMBAf8ECDAGAQH/AgEAMA4GA1UdDwEB/wQE
        AwIBBjAdBgNVHQ4EFgQUwIi+7zqMZ3MjdSbfPZVgECRK6NMwHwYDVR0jBBgwFoAU
        wIi+7zqMZ3MjdSbfPZVgECRK6NMwCgYIKoZIzj0EAwIDRwAwRAIgQe4GU7zlxYgp
        tnVtAGYmiIv+/0mnG81jSkgNRn+7p0oCIE41Ycfb0xfxCeqE8bvy19M4LQQ3l92V
        4G/ZR52vg5iA
        -----END CERTIFICATE-----
      client:
        cert: |
          -----BEGIN CERTIFICATE-----
          MIIB2DCCAX6gAwIBAgIQZP4rsQPkEICdWqFn/VebtDAKBggqhkjOPQQDAjAoMQ0w
          CwYDVQQKDARkYXNrMRcwFQYDVQQDDA5kYXNrIENBIDRiNTg1MTAgFw0yNzAxMDgy
          MTM1MTNaGA8yMTI2MTIxNTIxNDAxM1owMTENMAsGA1UECgwEZGFzazEPMA0GA1UE
          CwwGY2xpZW50MQ8wDQYDVQQDDAZjbGllbnQwWTATBgcqhkjOPQIBBggqhkjOPQMB
          BwNCAAR5ofH8/LJXWGF8U7wXWUvBVOyy3gA9yNhidjqurUOBHfbM43yaCfsThA9I
          bSSTPmS5z2kQJT/Zu/zu94RBlrRjo38wfTAMBgNVHRMBAf8EAjAAMA4GA1UdDwEB
          /wQEAwIHgDAdBgNVHQ4EFgQUt8UTJ74ccMpTdAuT1voU370BC0MwHwYDVR0jBBgw
          FoAUwIi+7zqMZ3MjdSbfPZVgECRK6NMwHQYDVR0lBBYwFAYIKwYBBQUHAwEGCCsG
          AQUFBwMCMAoGCCqGSM49BAMCA0gAMEUCIQD8w6jSFqkRnGK6nK+0qBJ2ksfEcpEv
          bMdjwpfOzEMgfwIgUOOGkysEKqFGe1ozX8XqNf9tc+W0CTfx67Aqp0Q27J0=
          -----END CERTIFICATE-----
        key: |
          -----BEGIN PRIVATE KEY-----
          MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg+2lkV/U2caygiXVP
          f15GjxNtSgyLRoMIPuYOUfK6deyhRANCAAR5ofH8/LJXWGF8U7wXWUvBVOyy3gA9
          yNhidjqurUOBHfbM43yaCfsThA9IbSSTPmS5z2kQJT/Zu/zu94RBlrRj
          -----END PRIVATE KEY-----
      authorization: # who may do what; Python's Dask ignores it
        rules:
          - { ou: scheduler, role: scheduler }
          - { ou: worker, role: worker }
          - { ou: client, role: client, access: administer } # or submit, or observe
