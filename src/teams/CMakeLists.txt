kraken_library(kraken_src_teams
  SOURCES
    account_routes.cc activity.cc block_routes.cc cached_repositories.cc retention_routes.cc messages.cc pull_secrets.cc quota_rules.cc quotas.cc routes.cc rules.cc secret_routes.cc
    service.cc stored.cc usage_report.cc usage_routes.cc where.cc
  DEPS kraken_src_access kraken_src_admin kraken_src_blobs kraken_src_metadata kraken_src_registry kraken_src_tasks kraken_storage_backend kraken_http)
