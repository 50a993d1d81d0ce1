kraken_unit_test(unit_storage_backend
  SOURCES backends_test.cc contract_test.cc layout_test.cc parallel_download_test.cc pauses_test.cc redirect_test.cc registry_test.cc upload_session_test.cc
    gcs_login_test.cc gcs_server.cc gcs_test.cc
    hdfs_json_test.cc hdfs_test.cc
    redis_servers.cc redis_test.cc resp_test.cc slots_test.cc
    http_files_test.cc mysql_server.cc shadow_test.cc sql_test.cc tls_clients_test.cc trial_test.cc
    s3_bucket_test.cc s3_login_test.cc s3_test.cc s3_xml_test.cc sigv4_test.cc ${CMAKE_SOURCE_DIR}/tools/run/testfs.cc
  DEPS kraken_storage_backend kraken_http kraken_config nlohmann_json::nlohmann_json)
target_compile_definitions(unit_storage_backend PRIVATE KR_S3_SERVER="${CMAKE_CURRENT_SOURCE_DIR}/s3_server.py"
  KR_GCS_SERVER="${CMAKE_CURRENT_SOURCE_DIR}/gcs_server.py")
target_compile_definitions(unit_storage_backend PRIVATE KR_HDFS_SERVER="${CMAKE_CURRENT_SOURCE_DIR}/hdfs_server.py")
