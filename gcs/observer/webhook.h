// Posts JSON events to a URL in their order, and retries each for about a minute.
//
// Owner: Observer. Thread: the control thread; the requests run on a thread of their own. An event that
// cannot be delivered is dropped and counted. Messages never contain the URL, which often has a secret.
#pragma once

#include <memory>
#include <string>
#include <thread>

#include "core/base/error.h"

namespace troupe::gcs {

class Webhook {
 public:
  // Fails with invalid_argument for a URL that is not HTTP or HTTPS, and with unavailable without libcurl.
  static Result<std::shared_ptr<Webhook>> create(std::string url);
  ~Webhook();  // It waits briefly for the remaining events.
  Webhook(const Webhook&) = delete;

  void post(std::string json);  // Never blocks.
  std::string problem()
      const;  // It is empty unless the latest request has failed or events were dropped lately.

 private:
  struct Shared;
  explicit Webhook(std::shared_ptr<Shared> shared);

  std::shared_ptr<Shared> shared_;
  std::thread thread_;
};

}  // namespace troupe::gcs
