#include "actors/serve/scheduler/chunk_reader.h"

#include "actors/serve/openai/errors.h"
#include "actors/serve/openai/json_object.h"

namespace troupe::serve {

void ChunkReader::start_attempt() {
  unread_.clear();
  if (std::exchange(has_chunks_, false)) client_->restart();
}

void ChunkReader::finish(const Outcome& outcome) {
  if (outcome.status == 200) on_success_();
  client_->finish(outcome);
}

bool ChunkReader::has_output() const { return client_->has_stream(); }

bool ChunkReader::is_unwanted() const { return client_->is_unwanted(); }

bool ChunkReader::is_congested() const { return client_->is_congested(); }

std::optional<Outcome> ChunkReader::read(const EnginePart& part) {
  unread_ += part.data;
  std::size_t begin = 0;
  for (std::size_t end = 0; (end = unread_.find('\n', begin)) != std::string::npos; begin = end + 1)
    if (auto outcome = read_line(std::string_view(unread_).substr(begin, end - begin))) return outcome;
  unread_.erase(0, begin);
  return std::nullopt;
}

std::optional<Outcome> ChunkReader::read_line(std::string_view line) {
  JsonObject message = JsonObject::parse(line).value_or(JsonObject());
  if (message.has("end")) return Outcome();
  if (message.has("piece")) {
    has_chunks_ = true;
    return client_->add(std::string(message.get("piece"))) ? std::nullopt : std::optional(Outcome());
  }
  std::string why = read_engine_error(500, line).message;
  if (message.get("is_input") == "true") return Outcome{{}, 400, why};
  return Outcome{{}, 500, "the model failed: " + why};
}

}  // namespace troupe::serve
