// Where a Redis is:
//   redis://[[user]:password@]host[:port][/db]
//   unix:///path
//   redis+sentinel://[[user]:password@]host[:port][,host[:port]…]/master-name[/db]
// each with ?replicas=N, the last one also with ?sentinel_user=…&sentinel_password=…
// rediss:// and rediss+sentinel:// use TLS, and take ?ssl_ca_certs=FILE&ssl_certfile=FILE&ssl_keyfile=FILE.
// In names and passwords %40 stands for @, and so on.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/auth/tls_context.h"
#include "core/base/error.h"

namespace troupe::gcs {

struct RedisAddress {
  struct Sentinel {
    std::string host;
    std::uint16_t port = 26379;
  };

  std::string unix_path;  // set, or:
  std::string host;
  std::uint16_t port = 6379;
  std::string user, password;
  int db = 0;
  std::optional<CertificateFiles> tls;
  int replicas = 0;  // that must hold a write before it is acknowledged

  // Set: they say where it is, and host and port stand for nothing.
  std::vector<Sentinel> sentinels;
  std::string master, sentinel_password, sentinel_user;

  std::string shown() const;                  // without passwords
  std::vector<std::string> greeting() const;  // the AUTH command; empty without a password
};

Result<RedisAddress> parse_redis_url(const std::string& url);

}  // namespace troupe::gcs
