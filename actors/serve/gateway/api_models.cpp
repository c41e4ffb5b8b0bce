// Serves the OpenAI API from models that do not speak it: those with generate(), and embedding models.
#include <fmt/core.h>

#include <ctime>
#include <random>

#include "actors/serve/gateway/api_call.h"
#include "actors/serve/openai/completion.h"
#include "actors/serve/openai/embeddings.h"

namespace troupe::serve {
namespace {

std::string new_completion_id() {
  thread_local std::mt19937_64 random{std::random_device()()};
  return fmt::format("{:016x}", random());
}

class GeneratedCompletion final : public GenerationClient,
                                  public std::enable_shared_from_this<GeneratedCompletion> {
 public:
  GeneratedCompletion(std::shared_ptr<ApiCall> call, bool is_retry)
      : call_(std::move(call)), completion_(new_completion()), is_retry_(is_retry) {}

  void start() {
    call_->host->generate(completion_->model_request(), shared_from_this(), call_->request.prefixes);
  }

  bool is_stream() const override { return call_->request.is_stream; }
  void restart() override { completion_ = new_completion(); }
  bool has_stream() const override { return call_->has_stream(); }
  bool is_unwanted() const override { return call_->is_unwanted(); }
  bool is_congested() const override { return call_->is_congested(); }

  bool add(const std::string& chunk) override {
    try {
      call_->send_events(completion_->add(chunk), 1);
    } catch (const ApiError& error) {
      error_ = error;
    }
    return !error_ && !completion_->is_complete() && !call_->is_unwanted();
  }

  void finish(const Outcome& outcome) override {
    // A dispatcher retries by itself.
    if (outcome.is_lost && !call_->has_stream() && !is_retry_ && call_->host->dispatcher() == nullptr)
      return std::make_shared<GeneratedCompletion>(call_, true)->start();
    if (error_) return call_->fail(*error_, completion_->usage());
    if (outcome.status != 200) return call_->fail(outcome, completion_->usage());
    std::string last = completion_->finish();
    call_->succeed(last, completion_->usage());
  }

 private:
  std::unique_ptr<Completion> new_completion() const {
    return std::make_unique<Completion>(call_->request, call_->exchange->body(), new_completion_id(),
                                        std::time(nullptr));
  }

  const std::shared_ptr<ApiCall> call_;
  std::unique_ptr<Completion> completion_;
  const bool is_retry_;
  std::optional<ApiError> error_;
};

}  // namespace

void complete_with_generate(const std::shared_ptr<ApiCall>& call) {
  std::make_shared<GeneratedCompletion>(call, false)->start();
}

void compute_embeddings(const std::shared_ptr<ApiCall>& call) {
  EmbeddingRequest request = read_embedding_request(call->exchange->body(), call->host->signature());
  Values inputs = std::exchange(request.inputs, {});
  call->host->predict(
      std::move(inputs), 0, {}, [call] { return call->is_unwanted(); },
      [call, request](const Outcome& outcome) {
        if (outcome.status != 200) return call->fail(outcome);
        try {
          EmbeddingResponse response = write_embeddings(request, outcome.outputs, call->model);
          call->succeed(response.body, response.usage);
        } catch (const ApiError& error) {
          call->fail(error);
        }
      });
}

}  // namespace troupe::serve
