# Sets the keys of every kind of entry. fields_test.cc pins the checksums that nodes compare.
backends:
  - namespace: ^a/
    name: main
    durable: false
    must_ready: true
    delete: all
    tls: {key: /k, cert: /c, ca: /ca}
    concurrency: 3
    download_concurrency: 1000
    allow_redirect: "store.internal, 10.0.0.0/8"
    bandwidth: {enabled: true, egress_bits_per_sec: 1Gbit, token_size: 1}
    plaintext: true
    backend:
      name_path: identity
      s3: {bucket: b, region: r, aws_access_key_id: a, aws_secret_access_key: hunter2, sse_kms_key_id: k, upload_concurrency: 0}
  - {namespace: ^b/, delete: never, backend: {gcs: {bucket: b, key_style: docker, access_blob: hunter2}}}
  - {namespace: ^c/, backend: {hdfs: {namenodes: "a:1", download_concurrency: 2}}, bandwidth: {enable: false, ingress_bits_per_sec: 5}}
  - {namespace: ^d/, backend: {http: {download_url: "https://a/%s?key=hunter2", download_timeout: 90s}}}
  - {namespace: ^e/, backend: {huggingface: }}
  - {namespace: ^f/, backend: {__noop__: {}}}
  - namespace: ^g/
    backend:
      registry_blob:
        address: a
        aliases: [b]
        security: {basic: {username: u, password: hunter2}, realms: [c], tls: {cas: [{path: /ca}]}}
  - namespace: ^h/
    backend:
      shadow:
        active_backend: {redis_tag: {redis: {addr: "a:1"}, password: hunter2, plaintext: true, ttl: 1d}}
        shadow_backend: {sql: {dialect: mysql, connection_string: "u:hunter2@tcp(db)/k"}}
  - {namespace: ^i/, backend: {testfs: {addr: "a:1", root: r}}}
remotes:
  "index:5004": [.*]
  plain: {address: a, match: [^a/], allow_redirect: [b]}
  login:
    address: a
    type: registry
    match: [^a/, ":v"]
    deletes: true
    plaintext: true
    allow_redirect: [b]
    security:
      basic: {username: u, identitytoken: hunter2}
      realms: [c]
      credsStore: pass
      tls: {name: n, ca: /ca, client: {cert: {path: /c}, key: {path: /k}, passphrase: {path: /p}}}
  file: {address: a, match: [.*], security: {basic: {username: u, password_file: /p}}}
retention:
  - repositories: [ci/**]
    tags: [{match: pr-.*, keep: {pulled_within: 14d, pushed_within: 30d, newest: 10}}, {match: .*, keep: {newest: 1}}]
    untagged: {keep: {pushed_within: 7d}}
protect:
  - {repositories: [prod/**], tags: v.*, from: [delete, overwrite]}
notifications:
  endpoints:
    - {name: short, url: "https://a"}
    - name: long
      url: https://b
      ignore: {actions: [pull], mediatypes: [index]}
      repositories: [team/**]
      pulls: true
      plaintext: true
      tls: {ca: /ca}
      threshold: 0
      headers: {Key: [hunter2], Accept: hunter2}
access:
  rules: [{may: [pull, push], to: ["user:alice"], repositories: [team/**]}]
  issuers:
    - {issuer: "https://a", client_id: c, client_secret: published, login_lifetime: 4h, claims: {a.b: c}}
    - {issuer: i, audience: a, jwks: /k, algorithms: [ES256], groups: g, group_map: {x: [y, z]}}
