#pragma once
// The Google Cloud Storage of the tests: the one that the environment names, or one of gcs_server.py, started once for
// this process.
//   KRAKEN_TEST_GCS_ENDPOINT=http://host:port KRAKEN_TEST_GCS_BUCKET=..
//   KRAKEN_TEST_GCS_KEY=FILE  of a service account; none: the service asks for no login

#include "config/backends.h"
#include "storage/backend/gcs/gcs.h"

namespace kraken::backend::test {

config::GcsBackend gcs_settings();
/// Whether the service can be told to fail (gcs_server.py).
bool gcs_fails_when_told();

inline Gcs::Options gcs_options(const config::GcsBackend& settings = gcs_settings()) {
  return Gcs::options_of(settings, [](const std::string&) { return std::optional<std::string>(); }).value();
}

}  // namespace kraken::backend::test
