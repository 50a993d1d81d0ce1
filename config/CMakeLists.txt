# Typed configuration. YAML is linked here and nowhere else.
kraken_library(kraken_config COLD
  SOURCES access.cc address.cc as.cc backends.cc backup.cc connection_string.cc cron.cc describe.cc exposure.cc expression.cc fields.cc host.cc host_list.cc issuers.cc load.cc mirrors.cc notifications.cc options.cc plaintext.cc policy.cc print.cc registry_name.cc remotes.cc retention.cc ring.cc scalars.cc shared_secret.cc stock.cc text.cc tls.cc tree.cc values.cc yaml_merge.cc
    backends/common.cc backends/gcs.cc backends/hdfs.cc backends/http.cc backends/huggingface.cc backends/redis.cc backends/registry.cc backends/s3.cc backends/shadow.cc backends/sql.cc backends/testfs.cc
  DEPS kraken_src_core kraken_src_base yaml-cpp PkgConfig::re2 nlohmann_json::nlohmann_json)
