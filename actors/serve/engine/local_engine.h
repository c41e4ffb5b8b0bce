// An engine that is a process on this machine. It adapts each request to that server, and records the
// activity for a HangWatch.
//
// Owner: as in engine.h. Thread: any.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "actors/serve/engine/engine.h"
#include "actors/serve/engine/hang_watch.h"
#include "actors/serve/engine/http_call.h"

namespace troupe::serve {

// Describes how a server expects a request to select its model.
struct EngineDialect {
  struct Selection {
    std::string model;
    std::string lora{};  // The JSON of llama-server's field `lora`, or empty.
  };
  // By adapter. The base model has the empty name. Without an entry, a request is sent as it is.
  std::map<std::string, Selection> selections;
  bool stream_usage = false;

  // Returns the body with these fields set. All other fields keep their bytes.
  std::string adapt(const EngineRequest& request) const;
  // Returns why the server would answer the request with another model than it names, or an empty string.
  std::string refusal_of(const EngineRequest& request) const;
};

class LocalEngine final : public Engine {
 public:
  LocalEngine(EngineAddress address, EngineDialect dialect, std::uint32_t max_concurrency);

  const EngineAddress& address() const { return address_; }
  EngineActivity activity() const;

 private:
  struct Counters;
  class WatchedCall;

  std::unique_ptr<EngineCall> open(const EngineRequest& request) override;

  const EngineAddress address_;
  const EngineDialect dialect_;
  const std::shared_ptr<Counters> counters_;
};

}  // namespace troupe::serve
