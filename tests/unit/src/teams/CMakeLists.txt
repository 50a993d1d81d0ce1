kraken_unit_test(unit_src_teams THREADS SOURCES pull_secrets_test.cc quota_rule_test.cc quotas_test.cc robots_test.cc DEPS kraken_src_teams)
