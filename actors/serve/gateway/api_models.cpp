// Serves the OpenAI API from models that do not speak it: those with generate(), embedding models and
// rerankers.
#include <fmt/core.h>

#include <ctime>
#include <random>

#include "actors/serve/gateway/api_call.h"
#include "actors/serve/openai/completion.h"
#include "actors/serve/openai/embeddings.h"
#include "actors/serve/openai/rerank.h"
#include "core/text/strings.h"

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

// Cohere's service truncates. It shares the route /v1/rerank with servers that do not, but its clients name
// themselves.
bool truncates_by_default(const ApiCall& call) {
  JsonObject options = JsonObject::parse(call.host->deployment().text_options).value_or(JsonObject());
  if (options.has("truncation")) return options.get("truncation") == "true";
  return text::is_one_of(call.request.path, {"/v1/embed", "/v2/embed", "/v2/rerank"}) ||
         call.exchange->header("x-fern-sdk-name").starts_with("cohere");
}

using WriteResponse = std::function<ApiResponse(const Values& outputs, const std::string& model)>;

void answer_with_inference(const std::shared_ptr<ApiCall>& call, Values inputs, WriteResponse write) {
  call->host->predict_in_slices(
      std::move(inputs), [call] { return call->is_unwanted(); },
      [call, write = std::move(write)](const Outcome& outcome) {
        if (outcome.status != 200) return call->fail(outcome);
        try {
          ApiResponse response = write(outcome.outputs, call->model);
          call->succeed(response.body, response.usage);
        } catch (const ApiError& error) {
          call->fail(error);
        }
      });
}

}  // namespace

void complete_with_generate(const std::shared_ptr<ApiCall>& call) {
  std::make_shared<GeneratedCompletion>(call, false)->start();
}

void compute_embeddings(const std::shared_ptr<ApiCall>& call) {
  EmbeddingRequest request = read_embedding_request(call->request.route, call->exchange->body(),
                                                    call->host->signature(), truncates_by_default(*call));
  Values inputs = std::exchange(request.inputs, {});
  answer_with_inference(call, std::move(inputs), [request](const Values& outputs, const std::string& model) {
    return write_embeddings(request, outputs, model, new_completion_id());
  });
}

void compute_ranking(const std::shared_ptr<ApiCall>& call) {
  RerankRequest request = read_rerank_request(call->request.route, call->exchange->body(),
                                              call->host->signature(), truncates_by_default(*call));
  Values inputs = std::exchange(request.inputs, {});
  answer_with_inference(call, std::move(inputs),
                        [request = std::move(request)](const Values& outputs, const std::string& model) {
                          return write_ranking(request, outputs, model, new_completion_id(),
                                               std::time(nullptr));
                        });
}

}  // namespace troupe::serve
