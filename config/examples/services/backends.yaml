# Storage backends, for node.yaml. See docs/reference/backends.md.
backends:
  # S3 with KMS, and credentials from the environment. Object Lock needs no setting.
  - namespace: ^aws/
    backend:
      s3: {bucket: images, region: eu-central-1, sse: "aws:kms", sse_kms_key_id: alias/images, storage_class: INTELLIGENT_TIERING}
  # GCS with the pod's service account. Objects get the bucket's default KMS key and storage class.
  - namespace: ^gcp/
    backend: {gcs: {bucket: images, credentials: instance}}
  # Redis with Sentinel and a private CA
  - namespace: ^sentinel/
    tls: {ca: /etc/kraken/redis-ca.crt}
    backend:
      redis_tag:
        redis_sentinel: {addrs: ["sentinel1:26379", "sentinel2:26379", "sentinel3:26379"], master_name: kraken}
        password_file: /etc/kraken/redis-password
        name_path: identity
  # A managed Redis without the CONFIG command
  - namespace: ^managed/
    durable: true
    backend:
      redis_tag: {redis: {addr: "primary.redis.internal:6379"}, tls: true, assume_durable: true, name_path: identity}
  # MinIO or another S3-compatible server, without TLS
  - namespace: ^team/
    backend:
      s3: {bucket: images, region: us-east-1, endpoint: "minio.internal:9000", disable_ssl: true, force_path_style: true}
  # GCS: the account needs the Storage Object User role
  - namespace: ^cloud/
    backend: {gcs: {bucket: images, access_file: /etc/kraken/gcs-key.json}}
  # HDFS: the user needs write access to the root directory
  - namespace: ^data/
    backend: {hdfs: {namenodes: ["namenode1:9870", "namenode2:9870"], username: kraken, root_directory: /infra/registry}}
  # Redis: one entry for blobs, one for tags
  - namespace: ^cache/
    backend: {redis_blob: {redis: {addr: "10.0.0.5:6379"}}, name_path: identity}
  - namespace: ^cache/
    backend: {redis_tag: {redis: {addr: "10.0.0.5:6379"}}, name_path: identity}
  # Tags in MySQL or MariaDB, blobs on a web server
  - namespace: ^files/
    backend: {sql: {dialect: mysql, connection_string: "kraken:password@tcp(db.internal:3306)/kraken"}}
  - namespace: ^files/
    backend: {http: {download_url: "https://files.internal/blobs/%s"}}
  # Bucket migration
  - namespace: ^moving/
    backend:
      shadow:
        active_backend: {s3: {bucket: images, region: eu-central-1}}
        shadow_backend: {s3: {bucket: images-new, region: eu-west-1}}
