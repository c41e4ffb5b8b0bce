// Reads the response of a generate() function over a link (engine/link.h). Each part is a chunk as JSON.
//
// Owner and thread: as in dispatcher.h.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "actors/serve/scheduler/dispatcher.h"

namespace troupe::serve {

// The client of a generation. One thread at a time calls add(), restart() and finish().
class GenerationClient {
 public:
  GenerationClient() = default;
  virtual ~GenerationClient() = default;
  GenerationClient(const GenerationClient&) = delete;
  GenerationClient& operator=(const GenerationClient&) = delete;

  virtual bool is_stream() const = 0;
  virtual bool add(const std::string& chunk) = 0;  // Returns false to stop the generation.
  virtual void restart() = 0;                      // Discards the chunks that have not been sent.
  virtual void finish(const Outcome& outcome) = 0;
  virtual bool has_stream() const = 0;  // Whether the response has started.
  virtual bool is_unwanted() const = 0;
  virtual bool is_congested() const = 0;
};

class ChunkReader final : public ResponseReader {
 public:
  // `on_success` runs before the client's finish().
  ChunkReader(std::shared_ptr<GenerationClient> client, std::function<void()> on_success)
      : client_(std::move(client)), on_success_(std::move(on_success)) {}

  void start_attempt() override;
  std::optional<Outcome> read(const EnginePart& part) override;
  void finish(const Outcome& outcome) override;
  bool has_output() const override;
  bool is_unwanted() const override;
  bool is_congested() const override;

 private:
  std::shared_ptr<GenerationClient> client_;
  std::function<void()> on_success_;
  bool has_chunks_ = false;
};

}  // namespace troupe::serve
