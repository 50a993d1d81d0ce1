kraken_library(kraken_storage_backend
  SOURCES backend.cc backends.cc challenge.cc dates.cc deferred.cc http_service.cc layout.cc makers.cc outside.cc reach.cc redirect.cc registry.cc testfs.cc tls_clients.cc trial.cc watched.cc
    gcs.cc gcs_account.cc gcs_json.cc gcs_login.cc gcs_service.cc gcs_upload.cc
    hdfs.cc hdfs_json.cc hdfs_service.cc
    redis.cc redis_cluster.cc redis_nodes.cc resp.cc slots.cc
    s3.cc s3_bucket.cc s3_login.cc s3_service.cc s3_sweep.cc s3_upload.cc s3_xml.cc sigv4.cc sorted_keys.cc
    http_files.cc shadow.cc sql.cc sql_mysql.cc sql_sqlite.cc sql_table.cc
  DEPS kraken_http kraken_src_net kraken_src_core kraken_src_base kraken_config PkgConfig::re2 PkgConfig::libpsl nlohmann_json::nlohmann_json pugixml::pugixml)
# Their headers are for the clients here alone.
target_link_libraries(kraken_storage_backend PRIVATE PkgConfig::libmariadb PkgConfig::sqlite3)
