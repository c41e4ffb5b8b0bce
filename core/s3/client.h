// Sends signed requests to one bucket. It retries them, renews credentials and follows the bucket's region.
//
// Owner: the store. Thread-safe; each concurrent request gets a connection of its own. transfer.h and retry.h
// state the time limits.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/error.h"
#include "core/s3/address.h"
#include "core/s3/credential_source.h"
#include "core/s3/retry.h"
#include "core/s3/transfer.h"

namespace troupe::s3 {

struct Request {
  const char* method = "GET";
  std::string key;  // The object's key below the prefix, or empty for the bucket.
  std::vector<std::pair<std::string, std::string>> fields;
  std::string_view body;
  std::string hash;       // The hash of the body, if it is already known.
  std::string condition;  // A header such as "If-None-Match: *".
};

class Client {
 public:
  // Reads the settings for "s3://BUCKET/PREFIX" from the environment and the AWS files, and sends nothing.
  // Fails with invalid_argument for a wrong setting, and with unavailable without libcurl.
  static Result<std::shared_ptr<Client>> connect(const std::string& address);

  // Returns a successful response, or one with status 404 or 412. Fails with unavailable when the retries are
  // used up, with unauthenticated if credentials are unobtainable or refused, and otherwise with
  // invalid_argument.
  Result<Answer> ask(const Request& request);
  // Returns the address as it was configured.
  const Address& address() const { return address_; }

 private:
  Client(const Address& address, CredentialSource source, RetryPolicy retries,
         std::unique_ptr<Transfer> transfer);
  Result<Answer> send(const Request& request, const std::string& hash, const Credentials& credentials,
                      const Address& target);
  Result<std::unique_ptr<Transfer>> take_transfer();
  Result<Credentials> replace_credentials(const Credentials& rejected);
  Error refusal(const Answer& answer, const Credentials& credentials) const;

  const Address address_;
  const RetryPolicy retries_;
  std::mutex mutex_;  // Guards the members below.
  Address target_;    // The address in the region that S3 redirected to, if it did.
  CredentialSource source_;
  std::vector<std::unique_ptr<Transfer>> idle_;
};

}  // namespace troupe::s3
