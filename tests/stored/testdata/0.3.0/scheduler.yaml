# Dask configuration of a scheduler. Keep it secret: it contains a private key.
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
      worker-issuer:
        cert: |
          -----BEGIN CERTIFICATE-----
          MIIB7jCCAZWgAwIBAgIQVFjq2AC4WMfJ7MDKgSOtlzAKBggqhkjOPQQDAjAoMQ0w
          CwYDVQQKDARkYXNrMRcwFQYDVQQDDA5kYXNrIENBIDRiNTg1MTAgFw0yNzAxMDgy
          MTM1MTNaGA8zMDI2MDUxMTIxNDAxM1owKDENMAsGA1UECgwEZGFzazEXMBUGA1UE
          AwwOZGFzayBDQSA0YjU4NTEwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAASI60rI
          6wAr9b3muqezF104lUyq5E0Fc8GOt/319AMY2R3c0CA4QWcpPw8wHBrAZQRtH14Q
          eeU8bBnACzTO+GZQo4GeMIGbMBIGA1UdEwEB/wQIMAYBAf8CAQAwDgYDVR0PAQH/
          BAQDAgEGMB0GA1UdDgQWBBTaBkVHcrrM3u253iHb9Zm9PvLCZjAfBgNVHSMEGDAW
          gBTAiL7vOoxncyN1Jt89lWAQJEro0zA1BgNVHREELjAship1cm46ZGFzazp3b3Jr
          ZXItaXNzdWVyOmlzc3Vlci1kZDM3ZjdkNjgwYWIwCgYIKoZIzj0EAwIDRwAwRAIg
          AXDDZYfPfj8+wGTB/mDSzAtxkXkptx30iyXCmX+DyTUCIC8xMaumY+NPrn9TfYlz
          oBI3xTTcETlDgYQWsXRUNqLg
          -----END CERTIFICATE-----
        key: |
          -----BEGIN PRIVATE KEY-----
          MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgum+nkcHu7ylSmt0v
          2zbRkISbNqAn3gx81/etLKHZuOGhRANCAASI60rI6wAr9b3muqezF104lUyq5E0F
          c8GOt/319AMY2R3c0CA4QWcpPw8wHBrAZQRtH14QeeU8bBnACzTO+GZQ
          -----END PRIVATE KEY-----
      token-issuer:
        cert: |
          -----BEGIN CERTIFICATE-----
          MIIB7zCCAZSgAwIBAgIQRhm7z0eOmL6hxRAzV8PxwzAKBggqhkjOPQQDAjAoMSYw
          JAYDVQQDDB10b2tlbnMgb2YgaXNzdWVyLWRkMzdmN2Q2ODBhYjAgFw0yNzAxMDgy
          MTM1MTNaGA8zMDI2MDUxMTIxNDAxM1owKDEmMCQGA1UEAwwddG9rZW5zIG9mIGlz
          c3Vlci1kZDM3ZjdkNjgwYWIwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAS6CKKx
          Qkfnyh1fMM9WA4sSlSeCdKbQE+p5NEokjb6Vinzsbeze4XT5pTNdHgwWvS58L6Dn
          dypRRnS7a/4Exn+Vo4GdMIGaMBIGA1UdEwEB/wQIMAYBAf8CAQAwDgYDVR0PAQH/
          BAQDAgEGMB0GA1UdDgQWBBRIqIOs1m+rs2ba+1QayXIIcXvydjAfBgNVHSMEGDAW
          gBRIqIOs1m+rs2ba+1QayXIIcXvydjA0BgNVHREELTArhil1cm46ZGFzazp0b2tl
          bi1pc3N1ZXI6aXNzdWVyLWRkMzdmN2Q2ODBhYjAKBggqhkjOPQQDAgNJADBGAiEA
          h+rGfBdmkh5nZKVfuTAlGVQf6E0AFRLF+yAsIHzJbIACIQCdLTQIler3giGd1lH6
          Q6g6yd+fznnUjOPqRnTsGls8Vw==
          -----END CERTIFICATE-----
        key: |
          -----BEGIN PRIVATE KEY-----
          MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgM26koBVra/RBX2Gr
          jXGWV+AyROOV1yUWQ7CquSYD9myhRANCAAS6CKKxQkfnyh1fMM9WA4sSlSeCdKbQ
          E+p5NEokjb6Vinzsbeze4XT5pTNdHgwWvS58L6DndypRRnS7a/4Exn+V
          -----END PRIVATE KEY-----
      scheduler:
        cert: |
          -----BEGIN CERTIFICATE-----
          MIICGjCCAb+gAwIBAgIQba4HkRj7PDr+jf3h2kTbnzAKBggqhkjOPQQDAjAoMQ0w
          CwYDVQQKDARkYXNrMRcwFQYDVQQDDA5kYXNrIENBIDRiNTg1MTAgFw0yNzAxMDgy
          MTM1MTNaGA8yMTI2MTIxNTIxNDAxM1owNzENMAsGA1UECgwEZGFzazESMBAGA1UE
          CwwJc2NoZWR1bGVyMRIwEAYDVQQDDAlzY2hlZHVsZXIwWTATBgcqhkjOPQIBBggq
          hkjOPQMBBwNCAARVZ/akj3w93fnSVaxq0x/T0vvgz7PY9FPbe0sFFMM+PBgCCV5Y
          vTy4T+InWvI26HnujAf4XN+aZ7PlMq+DPZMao4G5MIG2MAwGA1UdEwEB/wQCMAAw
          DgYDVR0PAQH/BAQDAgeAMB0GA1UdDgQWBBSZwLGA1JmgEMQsMrOfENjz0jtevzAf
          BgNVHSMEGDAWgBTAiL7vOoxncyN1Jt89lWAQJEro0zAdBgNVHSUEFjAUBggrBgEF
          BQcDAQYIKwYBBQUHAwIwNwYDVR0RBDAwLoIJc2NoZWR1bGVygglsb2NhbGhvc3SH
          BH8AAAGHEAAAAAAAAAAAAAAAAAAAAAEwCgYIKoZIzj0EAwIDSQAwRgIhAJg5x+my
          p+GWqraqe3NvNjLjeCfdbdMSXJ8wYXKVl4BMAiEAr20MHM1Qkx00KoDaxZtQrhHW
          CVnOf+d1085wd3+RGTw=
          -----END CERTIFICATE-----
        key: |
          -----BEGIN PRIVATE KEY-----
          MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg0+9Ms0onk1Q/qRoM
          +Lqn7ok4sSKWkTqchhxCw3ojWtGhRANCAARVZ/akj3w93fnSVaxq0x/T0vvgz7PY
          9FPbe0sFFMM+PBgCCV5YvTy4T+InWvI26HnujAf4XN+aZ7PlMq+DPZMa
          -----END PRIVATE KEY-----
      authorization: # who may do what; Python's Dask ignores it
        rules:
          - { ou: scheduler, role: scheduler }
          - { ou: worker, role: worker }
          - { ou: client, role: client, access: administer } # or submit, or observe
