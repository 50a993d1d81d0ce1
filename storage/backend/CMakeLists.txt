kraken_library(kraken_storage_backend
  SOURCES backend.cc backends.cc circuit_breaker.cc continued_download.cc deferred.cc egress_policy.cc factory.cc health_probe.cc http_service.cc layout.cc parallel_download.cc pauses.cc pod_names.cc range_plan.cc redirect.cc secret_file.cc slots.cc sorted_keys.cc tls_clients.cc trial.cc upstream_watch.cc
    gcs/gcs.cc gcs/gcs_account.cc gcs/gcs_json.cc gcs/gcs_login.cc gcs/gcs_service.cc gcs/gcs_upload.cc
    hdfs/hdfs.cc hdfs/hdfs_json.cc hdfs/hdfs_service.cc
    http_files/http_files.cc
    huggingface/hub_client.cc huggingface/huggingface.cc
    redis/redis.cc redis/redis_cluster.cc redis/redis_nodes.cc redis/resp.cc
    registry/challenge.cc registry/registry.cc registry/lent_secrets.cc registry/secret_check.cc registry/registry_client.cc registry/registry_credentials.cc registry/upload_session.cc
    s3/s3.cc s3/s3_bucket.cc s3/s3_login.cc s3/s3_service.cc s3/s3_sweep.cc s3/s3_upload.cc s3/s3_xml.cc s3/sigv4.cc
    shadow/shadow.cc
    sql/sql.cc sql/sql_mysql.cc sql/sql_sqlite.cc sql/sql_table.cc
    testfs/testfs.cc
  DEPS kraken_http kraken_src_net kraken_src_core kraken_src_base kraken_config PkgConfig::re2 PkgConfig::libpsl nlohmann_json::nlohmann_json pugixml::pugixml)
# Their headers are for the clients here alone.
target_link_libraries(kraken_storage_backend PRIVATE PkgConfig::libmariadb PkgConfig::sqlite3)
